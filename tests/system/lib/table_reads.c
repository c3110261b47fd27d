/* A library for LD_PRELOAD that counts and delays the reads of a database's tables, apart from
 * those of compactions. The file $TABLE_READS holds `struct shared`; table_reads.sh uses it.
 * $TABLE_CACHE_BYTES replaces the size of the block cache, so that a small store is uncached. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { POLL_US = 1000 };

static struct shared {
    _Atomic uint64_t on_loop, on_threads; /* reads so far */
    _Atomic uint64_t running;             /* reads that have begun and not ended */
    _Atomic uint64_t delay_us;            /* the test sets it: each read takes so long */
    _Atomic uint64_t held;                /* the test sets it: no read ends while it is not 0 */
} *shared;

static thread_local bool is_loop;

__attribute__((constructor)) static void map_shared(void)
{
    const char *path = getenv("TABLE_READS");
    int fd = path ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd < 0 || ftruncate(fd, sizeof *shared) < 0)
        abort();
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    is_loop = true;
}

static bool is_counted(int fd)
{
    char link[32], path[4096], thread[16] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t size = readlink(link, path, sizeof path);
    prctl(PR_GET_NAME, thread);
    return size > 0 && memmem(path, (size_t)size, ".sst", 4) != NULL &&
           strncmp(thread, "rocksdb:", 8) != 0;
}

static ssize_t read_at(int fd, void *bytes, size_t size, int64_t offset)
{
    if (is_counted(fd)) {
        atomic_fetch_add(is_loop ? &shared->on_loop : &shared->on_threads, 1);
        atomic_fetch_add(&shared->running, 1);
        while (atomic_load(&shared->held) != 0)
            usleep(POLL_US);
        if (atomic_load(&shared->delay_us) != 0)
            usleep((useconds_t)atomic_load(&shared->delay_us));
        atomic_fetch_sub(&shared->running, 1);
    }
    static thread_local union {
        void *symbol;
        ssize_t (*call)(int, void *, size_t, int64_t);
    } next;
    if (next.symbol == NULL)
        next.symbol = dlsym(RTLD_NEXT, "pread64");
    return next.call(fd, bytes, size, offset);
}

/* Named in assembly, since the headers may map one of these names to the other. */
ssize_t hooked_pread(int fd, void *bytes, size_t size, long offset) __asm__("pread");
ssize_t hooked_pread(int fd, void *bytes, size_t size, long offset)
{
    return read_at(fd, bytes, size, offset);
}

ssize_t hooked_pread64(int fd, void *bytes, size_t size, int64_t offset) __asm__("pread64");
ssize_t hooked_pread64(int fd, void *bytes, size_t size, int64_t offset)
{
    return read_at(fd, bytes, size, offset);
}

static size_t cache_bytes(size_t usual)
{
    const char *wanted = getenv("TABLE_CACHE_BYTES");
    return wanted != NULL ? strtoul(wanted, NULL, 10) : usual;
}

void *rocksdb_cache_create_lru(size_t bytes);
void *rocksdb_cache_create_lru(size_t bytes)
{
    union {
        void *symbol;
        void *(*call)(size_t);
    } next = {dlsym(RTLD_NEXT, __func__)};
    return next.call(cache_bytes(bytes));
}

void rocksdb_cache_set_capacity(void *cache, size_t bytes);
void rocksdb_cache_set_capacity(void *cache, size_t bytes)
{
    union {
        void *symbol;
        void (*call)(void *, size_t);
    } next = {dlsym(RTLD_NEXT, __func__)};
    next.call(cache, cache_bytes(bytes));
}
