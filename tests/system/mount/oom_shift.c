/* oom_shift: a preloaded stand-in for CAP_SYS_RESOURCE. A process reads and writes each
 * oom_score_adj as SHIFT less than the kernel's value, which therefore never becomes negative. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SHIFT = 900, TEXT_SIZE = 16 };

static bool is_score(int fd, size_t size)
{
    char link[32], path[64] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return size < TEXT_SIZE && readlink(link, path, sizeof path - 1) > 0 &&
           strstr(path, "/oom_score_adj") != NULL;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
ssize_t read(int fd, void *data, size_t size)
{
    char text[TEXT_SIZE] = "";
    if (!is_score(fd, size))
        return syscall(SYS_read, fd, data, size);
    ssize_t result = syscall(SYS_read, fd, text, size);
    return result > 0 ? snprintf(data, size, "%ld\n", strtol(text, NULL, 10) - SHIFT) : result;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
ssize_t write(int fd, const void *data, size_t size)
{
    char text[2 * TEXT_SIZE] = "";
    if (!is_score(fd, size))
        return syscall(SYS_write, fd, data, size);
    memcpy(text, data, size);
    int length = snprintf(text, sizeof text, "%ld", strtol(text, NULL, 10) + SHIFT);
    return syscall(SYS_write, fd, text, (size_t)length) < 0 ? -1 : (ssize_t)size;
}
