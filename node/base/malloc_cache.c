/* malloc_cache: a per-thread cache of small freed heap blocks; see malloc_cache.h. */
#include "base/malloc_cache.h"
#include "base/pool.h"

#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>

enum { STEP = 32, CLASSES = BLOCK_CACHE_SIZE_MAX / STEP + 1, CLASS_BYTES_MAX = 32 << 10 };
enum { TRIM_PAUSE_MS = 1000 };

struct free_block {
    struct free_block *next;
};

/* The blocks of class N have at least N * STEP bytes. */
static thread_local struct {
    enum { CACHE_UNUSED, CACHE_OPEN, CACHE_CLOSED } state;
    struct free_block *first[CLASSES];
    size_t bytes[CLASSES];
    uint64_t trim_ms; /* of the next trim */
} cache;

static pthread_once_t exit_key_once = PTHREAD_ONCE_INIT;
static pthread_key_t exit_key;
static bool has_exit_key;

static void cache_drain(void)
{
    for (size_t size_class = 0; size_class < CLASSES; size_class++)
        while (cache.first[size_class] != NULL)
            free(block_cache_alloc(size_class * STEP));
}

void block_cache_trim(uint64_t now_ms)
{
    if (now_ms < cache.trim_ms)
        return;
    cache.trim_ms = now_ms + TRIM_PAUSE_MS;
    cache_drain();
}

static void cache_on_thread_exit(void *unused)
{
    (void)unused;
    cache.state = CACHE_CLOSED;
    cache_drain();
}

/* Unregisters the thread-exit destructor, because a thread may outlive the shared library. */
__attribute__((destructor)) static void delete_exit_key(void)
{
    if (has_exit_key)
        pthread_key_delete(exit_key);
}

static void create_exit_key(void)
{
    has_exit_key = pthread_key_create(&exit_key, cache_on_thread_exit) == 0;
}

/* Enables this thread's cache, except under AddressSanitizer, where it would hide bugs. */
static void cache_open(void)
{
    pthread_once(&exit_key_once, create_exit_key);
    bool is_open =
        POOL_SPARES_MAX > 0 && has_exit_key && pthread_setspecific(exit_key, &cache) == 0;
    cache.state = is_open ? CACHE_OPEN : CACHE_CLOSED;
}

void *block_cache_alloc(size_t size)
{
    if (size > BLOCK_CACHE_SIZE_MAX || POOL_SPARES_MAX == 0)
        return base_realloc(NULL, size);
    size_t size_class = (size + STEP - 1) / STEP;
    struct free_block *block = cache.first[size_class];
    if (block == NULL)
        return base_realloc(NULL, size_class * STEP);
    cache.first[size_class] = block->next;
    cache.bytes[size_class] -= size_class * STEP;
    return block;
}

void block_cache_free(void *block)
{
    size_t size_class = malloc_usable_size(block) / STEP;
    if (cache.state == CACHE_UNUSED)
        cache_open();
    if (cache.state != CACHE_OPEN || size_class == 0 || size_class >= CLASSES ||
        cache.bytes[size_class] + size_class * STEP > CLASS_BYTES_MAX) {
        free(block);
        return;
    }
    struct free_block *freed = block;
    freed->next = cache.first[size_class];
    cache.first[size_class] = freed;
    cache.bytes[size_class] += size_class * STEP;
}
