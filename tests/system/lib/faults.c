/* faults: a library to preload into a node, below the store and below RocksDB, so that what both
 * make of a bad disk is seen. It acts on files below FAULTS_DIRECTORY:
 *
 * FAULTS_FILE   while this file exists, calls that its words name (read, write, sync) fail with
 *               the errno in it ("write 5"); with "delay 3000" each sync takes so many
 *               milliseconds longer. "all 5" fails all of these calls, "punch 95" fails
 *               fallocate, "hang 1" blocks them all, and "stall 1" all but reads. A third word
 *               limits the fault to paths that contain it, and a fourth to vector reads of that
 *               byte ("read 5 /packs/ 8192").
 *               "writeback 5" fails only a writer's syncs, as when the kernel has lost its pages.
 * FAULTS_POWER  when set, each file that was synced notes in its attribute user.synced how much
 *               of it that was: what a power loss would leave (power_loss.py)
 * FAULTS_NOTES  a directory: the note of a pack file goes into a file there, named by its inode
 *               number and base name. The attribute changes the pack's ctime, after which the
 *               node distrusts the pack until it has read it back.
 * FAULTS_SCANS  while this file exists, a listing or usage count takes 100 ms for each name
 *               "slow-to-scan"; scans of the records are not delayed
 * FAULTS_SLEPT  a file: nanosleep() only advances the monotonic clock, and the file's size becomes
 *               the total in seconds. This is for a command with one thread that polls.
 * FAULTS_ASLEEP a file with a number: the machine has slept for so many milliseconds, which the
 *               monotonic clock has not counted
 * FAULTS_CLOCK  a file with a number: by so many seconds the wall clock is ahead
 *
 * TOYSTORE_CLOCK_SHIFT_US puts the wall clock further ahead, for every process of a test; see
 * clock.sh. With SHIFT_ONLY, this file becomes libclock_shift.so, which does nothing else. */
#undef _FILE_OFFSET_BITS /* pwrite and pwrite64 are two names here, as they are in the library */
#undef _FORTIFY_SOURCE   /* it would define read and pread itself */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

/* The real call, by name. A function pointer out of a void *, as POSIX allows and C does not. */
#define REAL(name, type)                                                                           \
    static type *real;                                                                             \
    if (real == NULL) {                                                                            \
        void *found = dlsym(RTLD_NEXT, name);                                                      \
        memcpy(&real, &found, sizeof real);                                                        \
    }

typedef ssize_t read_fn(int, void *, size_t);
typedef ssize_t pread_fn(int, void *, size_t, off_t);
typedef ssize_t write_fn(int, const void *, size_t);
typedef ssize_t pwrite_fn(int, const void *, size_t, off_t);
typedef ssize_t vector_fn(int, const struct iovec *, int, off64_t);
typedef ssize_t vector_flags_fn(int, const struct iovec *, int, off64_t, int);
typedef int fallocate_fn(int, int, off64_t, off64_t);
typedef int sync_fn(int);
typedef int clock_fn(clockid_t, struct timespec *);
typedef int sleep_fn(const struct timespec *, struct timespec *);
typedef int wait_fn(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);
typedef int semaphore_fn(sem_t *, const struct timespec *);

static long long slept_us;

#ifndef SHIFT_ONLY

/* The text of a file that a variable names, past the faults of its own; false: none. */
static bool text_of(const char *variable, char *text, size_t size)
{
    REAL("read", read_fn)
    const char *path = getenv(variable);
    int file = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0)
        return false;
    ssize_t got = real(file, text, size - 1);
    close(file);
    text[got > 0 ? got : 0] = '\0';
    return got > 0;
}

static bool path_of(int fd, char ret[PATH_MAX])
{
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t size = readlink(link, ret, PATH_MAX - 1);
    ret[size > 0 ? size : 0] = '\0';
    return size > 0;
}

/* Whether the file is below FAULTS_DIRECTORY, and its path contains `part`. */
static bool concerned(int fd, const char *part)
{
    const char *directory = getenv("FAULTS_DIRECTORY");
    char target[PATH_MAX];
    if (directory == NULL || !path_of(fd, target))
        return false;
    return strncmp(target, directory, strlen(directory)) == 0 && strstr(target, part) != NULL;
}

/* Returns the number in FAULTS_FILE if it names this call on these bytes of the file, or else 0. */
static int fault_at(const char *call, int fd, off_t offset, size_t size)
{
    char text[512], word[16], part[256] = "";
    int number;
    long long byte = -1;
    if (!text_of("FAULTS_FILE", text, sizeof text) ||
        sscanf(text, "%15s %d %255s %lld", word, &number, part, &byte) < 2 ||
        strcmp(word, call) != 0 || (byte >= 0 && (byte < offset || byte >= offset + (off_t)size)))
        return 0;
    return concerned(fd, part) ? number : 0;
}

static int fault_of(const char *call, int fd)
{
    return fault_at(call, fd, 0, 0);
}

static void pause_ms(int ms)
{
    struct timespec left = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000l};
    while (ms > 0 && nanosleep(&left, &left) < 0 && errno == EINTR)
        ;
}

static bool fails_at(const char *call, int fd, off_t offset, size_t size)
{
    int saved = errno;
    while (fault_of("hang", fd) != 0 || (strcmp(call, "read") != 0 && fault_of("stall", fd) != 0))
        pause_ms(10);
    int fault = fault_at(call, fd, offset, size);
    if (fault == 0)
        fault = fault_of("all", fd);
    errno = fault != 0 ? fault : saved;
    return fault != 0;
}

static bool fails(const char *call, int fd)
{
    return fails_at(call, fd, 0, 0);
}

static size_t total_size(const struct iovec *parts, int count)
{
    size_t size = 0;
    for (int i = 0; i < count; i++)
        size += parts[i].iov_len;
    return size;
}

/* ---- reads ---- */

ssize_t read(int fd, void *data, size_t size)
{
    REAL("read", read_fn)
    return fails("read", fd) ? -1 : real(fd, data, size);
}

ssize_t pread(int fd, void *data, size_t size, off_t offset)
{
    REAL("pread", pread_fn)
    return fails("read", fd) ? -1 : real(fd, data, size, offset);
}

ssize_t pread64(int fd, void *data, size_t size, off_t offset)
{
    REAL("pread64", pread_fn)
    return fails("read", fd) ? -1 : real(fd, data, size, offset);
}

ssize_t preadv64(int fd, const struct iovec *parts, int count, off64_t offset)
{
    REAL("preadv64", vector_fn)
    return fails_at("read", fd, offset, total_size(parts, count)) ? -1
                                                                  : real(fd, parts, count, offset);
}

/* A read with RWF_NOWAIT does not reach the disk, so a faulty part counts as not cached. */
ssize_t preadv64v2(int fd, const struct iovec *parts, int count, off64_t offset, int flags)
{
    REAL("preadv64v2", vector_flags_fn)
    if (fault_of("hang", fd) == 0 && !fails_at("read", fd, offset, total_size(parts, count)))
        return real(fd, parts, count, offset, flags);
    errno = EAGAIN;
    return -1;
}

/* ---- writes ---- */

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset)
{
    REAL("pwritev64", vector_fn)
    return fails("write", fd) ? -1 : real(fd, parts, count, offset);
}

int fallocate64(int fd, int mode, off64_t offset, off64_t size)
{
    REAL("fallocate64", fallocate_fn)
    return fails("punch", fd) ? -1 : real(fd, mode, offset, size);
}

ssize_t write(int fd, const void *data, size_t size)
{
    REAL("write", write_fn)
    return fails("write", fd) ? -1 : real(fd, data, size);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
    REAL("pwrite", pwrite_fn)
    return fails("write", fd) ? -1 : real(fd, data, size, offset);
}

ssize_t pwrite64(int fd, const void *data, size_t size, off_t offset)
{
    REAL("pwrite64", pwrite_fn)
    return fails("write", fd) ? -1 : real(fd, data, size, offset);
}

/* ---- syncs ---- */

/* A note in FAULTS_NOTES is a sparse file of the synced size, which a kill cannot tear. */
static bool note_synced(int fd, const struct stat *synced)
{
    const char *notes = getenv("FAULTS_NOTES");
    char path[PATH_MAX], text[2 * PATH_MAX];
    if (notes == NULL || !path_of(fd, path) || strstr(path, "/packs/") == NULL) {
        snprintf(text, sizeof text, "%lld", (long long)synced->st_size);
        return fsetxattr(fd, "user.synced", text, strlen(text), 0) == 0;
    }
    snprintf(text, sizeof text, "%s/%llu-%s", notes, (unsigned long long)synced->st_ino,
             strrchr(path, '/') + 1);
    int note = open(text, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    bool is_noted = note >= 0 && ftruncate(note, synced->st_size) == 0;
    if (note >= 0)
        close(note);
    return is_noted;
}

/* Only what was there when the sync began is sure to be kept. */
static int sync_noted(int fd, sync_fn *real)
{
    struct stat before;
    bool notes = getenv("FAULTS_POWER") != NULL && concerned(fd, "") && fstat(fd, &before) == 0 &&
                 S_ISREG(before.st_mode);
    int status = real(fd), saved = errno;
    if (status == 0 && notes && !note_synced(fd, &before))
        abort(); /* the test would say nothing */
    errno = saved;
    return status;
}

static void dawdle(int fd)
{
    pause_ms(fault_of("delay", fd));
}

static bool sync_fails(int fd)
{
    return fails("sync", fd) ||
           ((fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY && fails("writeback", fd));
}

int fsync(int fd)
{
    REAL("fsync", sync_fn)
    dawdle(fd);
    return sync_fails(fd) ? -1 : sync_noted(fd, real);
}

int fdatasync(int fd)
{
    REAL("fdatasync", sync_fn)
    dawdle(fd);
    return sync_fails(fd) ? -1 : sync_noted(fd, real);
}

static int sync_entry(const char *path, const struct stat *status, int type, struct FTW *ftw)
{
    (void)status;
    (void)ftw;
    int fd = type == FTW_F ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return 0;
    fsync(fd);
    close(fd);
    return 0;
}

/* With FAULTS_POWER each file notes it, so each is synced by itself. */
int syncfs(int fd)
{
    REAL("syncfs", sync_fn)
    dawdle(fd);
    if (fails("sync", fd))
        return -1;
    if (getenv("FAULTS_POWER") != NULL && concerned(fd, ""))
        return nftw(getenv("FAULTS_DIRECTORY"), sync_entry, 16, FTW_PHYS);
    return real(fd);
}

/* ---- scans of the database ---- */

typedef const char *iterator_key_fn(const void *, size_t *);
iterator_key_fn rocksdb_iter_key;

const char *rocksdb_iter_key(const void *iterator, size_t *size)
{
    enum { NAME_AT = 24 }; /* in a row of the listing index's main range */
    static const char word[] = "slow-to-scan";
    REAL("rocksdb_iter_key", iterator_key_fn)
    const char *key = real(iterator, size), *file = getenv("FAULTS_SCANS");
    if (file != NULL && *size == NAME_AT + sizeof word - 1 &&
        memcmp(key + NAME_AT, word, sizeof word - 1) == 0 && access(file, F_OK) == 0)
        usleep(100000);
    return key;
}

/* ---- sleeps ---- */

int nanosleep(const struct timespec *duration, struct timespec *left)
{
    REAL("nanosleep", sleep_fn)
    const char *file = getenv("FAULTS_SLEPT");
    if (file == NULL)
        return real(duration, left);
    slept_us += duration->tv_sec * 1000000ll + duration->tv_nsec / 1000;
    return truncate(file, slept_us / 1000000);
}

#endif

/* ---- the wall clock ---- */

static long long shift_us;

__attribute__((constructor)) static void read_shift(void)
{
    const char *text = getenv("TOYSTORE_CLOCK_SHIFT_US");
    shift_us = text != NULL ? atoll(text) : 0;
}

static struct timespec add_us(struct timespec time, long long us)
{
    long long ns = time.tv_nsec + us % 1000000 * 1000 + 1000000000;
    return (struct timespec){time.tv_sec + us / 1000000 + ns / 1000000000 - 1, ns % 1000000000};
}

static int real_clock(clockid_t clock, struct timespec *now)
{
    REAL("clock_gettime", clock_fn)
    return real(clock, now);
}

#ifdef SHIFT_ONLY
static long long ahead_s(void)
{
    return 0;
}

static long long asleep_us(void)
{
    return 0;
}
#else
static long long asleep_us(void)
{
    char text[64];
    int saved = errno;
    long long ms = text_of("FAULTS_ASLEEP", text, sizeof text) ? atoll(text) : 0;
    errno = saved;
    return ms * 1000;
}

/* Read again every 20 ms: a node looks at its clock with each event. */
static long long ahead_s(void)
{
    static thread_local long long ahead, read_ms = -1000;
    struct timespec now;
    char text[64];
    real_clock(CLOCK_MONOTONIC, &now);
    long long now_ms = now.tv_sec * 1000ll + now.tv_nsec / 1000000;
    if (now_ms - read_ms < 20)
        return ahead;
    int saved = errno;
    read_ms = now_ms;
    ahead = text_of("FAULTS_CLOCK", text, sizeof text) ? atoll(text) : 0;
    errno = saved;
    return ahead;
}
#endif

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int status = real_clock(clock, now);
    if (status == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        *now = add_us(*now, shift_us + ahead_s() * 1000000);
    else if (status == 0 && clock == CLOCK_MONOTONIC)
        *now = add_us(*now, slept_us - asleep_us());
    return status;
}

int gettimeofday(struct timeval *now, void *zone)
{
    struct timespec fine;
    (void)zone;
    clock_gettime(CLOCK_REALTIME, &fine);
    *now = (struct timeval){.tv_sec = fine.tv_sec, .tv_usec = fine.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *ret)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (ret != NULL)
        *ret = now.tv_sec;
    return now.tv_sec;
}

/* The kernel compares a deadline with the real wall clock. A deadline on the monotonic clock, which
 * counts from the boot, is far smaller than one on the wall clock. */
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *deadline)
{
    enum { WALL_MIN_S = 1000000000 };
    static wait_fn *real;
    if (real == NULL) {
        void *found = NULL;
#ifdef __GLIBC__ /* before 2.36, dlsym() returns an older version with another pthread_cond_t */
        found = dlvsym(RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2");
#endif
        found = found != NULL ? found : dlsym(RTLD_NEXT, "pthread_cond_timedwait");
        memcpy(&real, &found, sizeof real);
    }
    struct timespec unshifted = add_us(*deadline, deadline->tv_sec > WALL_MIN_S ? -shift_us : 0);
    return real(cond, mutex, &unshifted);
}

/* Python's multiprocessing waits with this. Its deadline is always on the wall clock. */
int sem_timedwait(sem_t *semaphore, const struct timespec *deadline)
{
    REAL("sem_timedwait", semaphore_fn)
    struct timespec unshifted = add_us(*deadline, -shift_us);
    return real(semaphore, &unshifted);
}
