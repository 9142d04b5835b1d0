#pragma once
// CacheBudget is one memory limit shared by the record caches of all partitions of a node. When the
// limit is exceeded, the least recently used cache evicts first. Used only on the loop.
#include <cstddef>
#include <list>

namespace narad {

class CacheBudget {
 public:
  // A cache that can evict entries.
  class Client {
   public:
    virtual ~Client() = default;
    // Frees some memory and reports it with release(). Returns false if there is nothing to free.
    virtual bool evict() = 0;

   private:
    friend class CacheBudget;
    std::list<Client*>::iterator place_;
    std::size_t held_ = 0;
    bool joined_ = false;
  };

  explicit CacheBudget(std::size_t bytes_max) : bytes_max_(bytes_max) {}
  CacheBudget(const CacheBudget&) = delete;

  // Adds `bytes` to the client's usage and marks it most recently used. May call evict() on any
  // client.
  void charge(Client& client, std::size_t bytes);
  void release(Client& client, std::size_t bytes);
  // Removes the client and releases all its bytes.
  void leave(Client& client);

  std::size_t used() const { return used_; }
  std::size_t bytes_max() const { return bytes_max_; }

 private:
  std::size_t bytes_max_;
  std::size_t used_ = 0;
  std::list<Client*> order_;  // least recently used first
};

}  // namespace narad
