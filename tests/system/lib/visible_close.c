/* A library for LD_PRELOAD that turns syscall(SYS_close) into close(). libuv closes sockets in the
 * first way, which ThreadSanitizer does not see. It would report a race with the next thread that
 * gets the same descriptor number. */
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's name is reserved */
long syscall(long number, ...)
{
    long args[6];
    va_list list;
    va_start(list, number);
    for (int i = 0; i < 6; i++)
        args[i] = va_arg(list, long);
    va_end(list);
    if (number == SYS_close)
        return close((int)args[0]);
    union {
        void *symbol;
        long (*call)(long number, ...);
    } next = {dlsym(RTLD_NEXT, "syscall")};
    return next.call(number, args[0], args[1], args[2], args[3], args[4], args[5]);
}
