/* self_reader ORIGINAL SECONDS: compares a mapping of its own executable with the file ORIGINAL,
 * once a second for that time, and at least once. Each pass first drops the pages of the mapping
 * and of the running code, so the kernel must read them again. Lost data kills it with SIGBUS. */
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

struct mapped_file {
    int fd;
    void *bytes;
    size_t size;
};

static struct mapped_file map_file(const char *path)
{
    struct stat status;
    int fd = open(path, O_RDONLY);
    void *bytes = fd >= 0 && fstat(fd, &status) == 0
                      ? mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, fd, 0)
                      : MAP_FAILED;
    if (bytes == MAP_FAILED) {
        perror(path);
        exit(1);
    }
    return (struct mapped_file){fd, bytes, (size_t)status.st_size};
}

static void drop_pages(const struct mapped_file *self)
{
    uintptr_t page_size = (uintptr_t)sysconf(_SC_PAGESIZE);
    uintptr_t code = (uintptr_t)drop_pages / page_size * page_size;
    madvise(self->bytes, self->size, MADV_DONTNEED);
    madvise((void *)code, page_size, MADV_DONTNEED); /* NOLINT(performance-no-int-to-ptr) */
    posix_fadvise(self->fd, 0, 0, POSIX_FADV_DONTNEED);
}

int main(int argc, char **argv)
{
    if (argc != 3)
        return 2;
    struct mapped_file self = map_file("/proc/self/exe");
    struct mapped_file original = map_file(argv[1]);
    time_t end = time(NULL) + strtol(argv[2], NULL, 10);
    puts("started");
    fflush(stdout);
    for (unsigned passes = 1;; passes++) {
        drop_pages(&self);
        if (self.size != original.size || memcmp(self.bytes, original.bytes, self.size) != 0) {
            fprintf(stderr, "pass %u: the executable differs from %s\n", passes, argv[1]);
            return 1;
        }
        if (time(NULL) >= end) {
            printf("%u passes\n", passes);
            return 0;
        }
        sleep(1);
    }
}
