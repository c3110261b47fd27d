/* A library for LD_PRELOAD that counts calls of fdatasync() and fsync(). Each call appends one byte
 * to the file $SYNC_COUNT, which several processes may share. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int counter_fd;

__attribute__((constructor)) static void open_counter(void)
{
    const char *path = getenv("SYNC_COUNT");
    counter_fd = path ? open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (counter_fd < 0)
        abort();
}

static int count_and_call(long number, int fd)
{
    if (write(counter_fd, "s", 1) != 1)
        abort();
    return (int)syscall(number, fd);
}

int fdatasync(int fd)
{
    return count_and_call(SYS_fdatasync, fd);
}

int fsync(int fd)
{
    return count_and_call(SYS_fsync, fd);
}
