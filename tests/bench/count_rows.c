/* count_rows: a preloaded library that counts the rows that a process reads from RocksDB. The count
 * is the 8 bytes of the file that ROWS_FILE names. */
#include <dlfcn.h>
#include <fcntl.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#pragma GCC visibility push(default)

static _Atomic uint64_t *rows;
static typeof(rocksdb_iter_next) *real_next;
static typeof(rocksdb_get_pinned_cf) *real_get;

__attribute__((constructor)) static void begin(void)
{
    const char *path = getenv("ROWS_FILE");
    int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;
    rows = mmap(NULL, sizeof *rows, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (rows == MAP_FAILED)
        abort();
    close(fd);
    *(void **)&real_next = dlsym(RTLD_NEXT, "rocksdb_iter_next");
    *(void **)&real_get = dlsym(RTLD_NEXT, "rocksdb_get_pinned_cf");
}

void rocksdb_iter_next(rocksdb_iterator_t *iterator)
{
    atomic_fetch_add_explicit(rows, 1, memory_order_relaxed);
    real_next(iterator);
}

/* A look-up that only tries the cache, and misses, reads no row. */
rocksdb_pinnableslice_t *rocksdb_get_pinned_cf(rocksdb_t *db, const rocksdb_readoptions_t *options,
                                               rocksdb_column_family_handle_t *column_family,
                                               const char *key, size_t keylen, char **errptr)
{
    rocksdb_pinnableslice_t *value = real_get(db, options, column_family, key, keylen, errptr);
    atomic_fetch_add_explicit(rows, *errptr == NULL, memory_order_relaxed);
    return value;
}
