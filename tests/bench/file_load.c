/* file_load: many small files, or one large one, below a directory; prints operations (or MiB) per
 * second as one number.
 *
 *     file_load DIR create|stat|read|unlink COUNT THREADS     4 KiB files, one directory a thread
 *     file_load DIR touch COUNT THREADS                       the same, empty and with O_EXCL
 *     file_load DIR move COUNT 1                              that directory, renamed to and fro
 *     file_load DIR write-seq|read-seq MIB 1                  one file in pieces of 1 MiB; a write
 *                                                             ends with an fsync
 *     file_load DIR write-random|sync-random|read-random SECONDS 1
 *                                                             4 KiB at random places of that file,
 *                                                             with an fsync each, or without
 *
 * All data is random, because some stores compress data or do not write zeros.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { FILE_SIZE = 4096, PIECE_SIZE = 1 << 20, THREADS_MAX = 64 };

struct worker {
    pthread_t thread;
    char directory[3000];
    unsigned count;
    void (*each)(const char *path);
};

static void fail(const char *path)
{
    fprintf(stderr, "file_load: %s: %s\n", path, strerror(errno));
    exit(1);
}

/* Fills `words` with pseudorandom numbers (xorshift), which takes about 1 us per 4 KiB. */
static void fill_random(uint64_t *words, size_t size)
{
    static _Thread_local uint64_t state;
    while (state == 0)
        if (getentropy(&state, sizeof state) != 0)
            fail("getentropy");
    for (size_t i = 0; i < size / sizeof *words; i++) {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        words[i] = state;
    }
}

static void do_create(const char *path)
{
    uint64_t bytes[FILE_SIZE / sizeof(uint64_t)];
    fill_random(bytes, sizeof bytes);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0 || write(fd, bytes, sizeof bytes) != (ssize_t)sizeof bytes || close(fd) != 0)
        fail(path);
}

static void do_touch(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0 || close(fd) != 0)
        fail(path);
}

static void do_stat(const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0 || st.st_size != FILE_SIZE)
        fail(path);
}

static void do_read(const char *path)
{
    char bytes[FILE_SIZE];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || read(fd, bytes, sizeof bytes) != (ssize_t)sizeof bytes || close(fd) != 0)
        fail(path);
}

static void do_unlink(const char *path)
{
    if (unlink(path) != 0)
        fail(path);
}

static void *work(void *arg)
{
    struct worker *worker = arg;
    char path[3100];
    for (unsigned i = 0; i < worker->count; i++) {
        snprintf(path, sizeof path, "%s/f%u", worker->directory, i);
        worker->each(path);
    }
    return NULL;
}

static double now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static double many(const char *directory, void (*each)(const char *), unsigned count,
                   unsigned threads)
{
    static struct worker workers[THREADS_MAX];
    for (unsigned i = 0; i < threads; i++) {
        workers[i].count = count / threads;
        workers[i].each = each;
        snprintf(workers[i].directory, sizeof workers[i].directory, "%s/t%u", directory, i);
        if (mkdir(workers[i].directory, 0755) != 0 && errno != EEXIST)
            fail(workers[i].directory);
    }
    double start = now();
    for (unsigned i = 0; i < threads; i++) {
        if (pthread_create(&workers[i].thread, NULL, work, &workers[i]) != 0)
            fail("pthread_create");
    }
    for (unsigned i = 0; i < threads; i++)
        pthread_join(workers[i].thread, NULL);
    return (double)(count / threads * threads) / (now() - start);
}

/* Between two directories, with all that `touch` has made in it. */
static double move(const char *directory, unsigned count)
{
    char paths[2][3100], other[3000];
    snprintf(other, sizeof other, "%s/other", directory);
    snprintf(paths[0], sizeof paths[0], "%s/t0", directory);
    snprintf(paths[1], sizeof paths[1], "%s/t0", other);
    if (mkdir(other, 0755) != 0)
        fail(other);
    double start = now();
    for (unsigned i = 0; i < 2 * ((count + 1) / 2); i++)
        if (rename(paths[i % 2], paths[(i + 1) % 2]) != 0)
            fail(paths[i % 2]);
    return 2 * ((count + 1) / 2) / (now() - start);
}

static double sequential(const char *directory, bool writing, unsigned mib)
{
    char path[3100];
    snprintf(path, sizeof path, "%s/large", directory);
    char *piece = malloc(PIECE_SIZE);
    if (piece == NULL)
        fail("malloc");
    for (size_t i = 0; i < PIECE_SIZE; i++) /* incompressible */
        piece[i] = (char)random();
    double start = now();
    int fd = writing ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644)
                     : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        fail(path);
    for (unsigned i = 0; i < mib; i++) {
        memcpy(piece, &i, sizeof i); /* no two pieces alike */
        for (size_t done = 0; done < PIECE_SIZE;) {
            ssize_t n = writing ? write(fd, piece + done, PIECE_SIZE - done)
                                : read(fd, piece + done, PIECE_SIZE - done);
            if (n <= 0)
                fail(path);
            done += (size_t)n;
        }
    }
    if ((writing && fsync(fd) != 0) || close(fd) != 0)
        fail(path);
    free(piece);
    return (double)mib / (now() - start);
}

static bool write_there(int fd, off_t at)
{
    uint64_t bytes[FILE_SIZE / sizeof(uint64_t)];
    fill_random(bytes, sizeof bytes);
    return pwrite(fd, bytes, sizeof bytes, at) == (ssize_t)sizeof bytes;
}

static bool sync_there(int fd, off_t at)
{
    return write_there(fd, at) && fsync(fd) == 0;
}

static bool read_there(int fd, off_t at)
{
    char bytes[FILE_SIZE];
    return pread(fd, bytes, sizeof bytes, at) == (ssize_t)sizeof bytes;
}

static double at_random(const char *directory, bool (*each)(int fd, off_t at), unsigned seconds)
{
    char path[3100];
    snprintf(path, sizeof path, "%s/large", directory);
    int fd = open(path, (each == read_there ? O_RDONLY : O_WRONLY) | O_CLOEXEC);
    struct stat st;
    if (fd < 0 || fstat(fd, &st) != 0 || st.st_size < FILE_SIZE)
        fail(path);
    double start = now(), took = 0;
    srandom((unsigned)(start * 1e6));
    unsigned done = 0;
    while (took < seconds) {
        if (!each(fd, random() % (st.st_size / FILE_SIZE) * FILE_SIZE))
            fail(path);
        done++;
        took = now() - start;
    }
    if (close(fd) != 0)
        fail(path);
    return done / took;
}

static double run(const char *directory, const char *operation, unsigned count, unsigned threads)
{
    static const struct {
        const char *name;
        void (*each)(const char *path);
    } small[] = {{"create", do_create},
                 {"touch", do_touch},
                 {"stat", do_stat},
                 {"read", do_read},
                 {"unlink", do_unlink}};
    static const struct {
        const char *name;
        bool (*each)(int fd, off_t at);
    } places[] = {
        {"write-random", write_there}, {"sync-random", sync_there}, {"read-random", read_there}};

    for (size_t i = 0; i < sizeof small / sizeof small[0]; i++) {
        if (strcmp(operation, small[i].name) == 0)
            return many(directory, small[i].each, count, threads);
    }
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        if (strcmp(operation, places[i].name) == 0)
            return at_random(directory, places[i].each, count);
    }
    if (strcmp(operation, "move") == 0)
        return move(directory, count);
    if (strcmp(operation, "write-seq") == 0 || strcmp(operation, "read-seq") == 0)
        return sequential(directory, operation[0] == 'w', count);
    return -1;
}

int main(int argc, char **argv)
{
    unsigned count = argc == 5 ? (unsigned)atoi(argv[3]) : 0;
    unsigned threads = argc == 5 ? (unsigned)atoi(argv[4]) : 0;
    double rate = -1;
    if (count > 0 && threads > 0 && threads <= THREADS_MAX && strlen(argv[1]) <= 2900)
        rate = run(argv[1], argv[2], count, threads);
    if (rate < 0) {
        fprintf(stderr, "usage: file_load DIR create|touch|stat|read|unlink COUNT THREADS\n"
                        "       file_load DIR move COUNT 1\n"
                        "       file_load DIR write-seq|read-seq MIB 1\n"
                        "       file_load DIR write-random|sync-random|read-random SECONDS 1\n");
        return 2;
    }
    printf("%.1f\n", rate);
    return 0;
}
