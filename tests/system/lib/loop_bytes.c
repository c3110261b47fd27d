/* A library for LD_PRELOAD that counts the bytes which a program's main thread sends, receives,
 * digests, or copies in large blocks. The count is the 64-bit integer in the file $LOOP_BYTES. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum { LARGE_COPY = 8192 };

static thread_local volatile uint64_t *count; /* NULL on other threads */

__attribute__((constructor)) static void map_count(void)
{
    const char *path = getenv("LOOP_BYTES");
    int fd = path ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd < 0 || ftruncate(fd, sizeof *count) < 0)
        abort();
    count = mmap(NULL, sizeof *count, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
}

static ssize_t counted(ssize_t size)
{
    if (count && size > 0)
        *count += (uint64_t)size;
    return size;
}

/* Declares `next`, the definition of the function that this library hides. */
#define DECLARE_NEXT(function)                                                                     \
    union {                                                                                        \
        void *symbol;                                                                              \
        typeof(function) *call;                                                                    \
    } next = {dlsym(RTLD_NEXT, #function)}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved */
ssize_t send(int fd, const void *bytes, size_t size, int flags)
{
    DECLARE_NEXT(send);
    return counted(next.call(fd, bytes, size, flags));
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    DECLARE_NEXT(sendmsg);
    return counted(next.call(fd, message, flags));
}

ssize_t recv(int fd, void *bytes, size_t size, int flags)
{
    DECLARE_NEXT(recv);
    return counted(next.call(fd, bytes, size, flags));
}

void *memcpy(void *to, const void *from, size_t size)
{
    if (size >= LARGE_COPY)
        counted((ssize_t)size);
    return memmove(to, from, size);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */

int EVP_DigestUpdate(void *context, const void *bytes, size_t size);
int EVP_DigestUpdate(void *context, const void *bytes, size_t size)
{
    DECLARE_NEXT(EVP_DigestUpdate);
    counted((ssize_t)size);
    return next.call(context, bytes, size);
}
