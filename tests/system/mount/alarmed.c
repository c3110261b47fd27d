/* alarmed DIRECTORY again|once COUNT: appends COUNT lines to a file, each as a shell does it, and
 * makes a directory after every second one. EINTR is taken for "it did not happen", as programs do.
 * An alarm is caught every 50 ms, with SA_RESTART (again) or without. Exit status 1, with words,
 * when a directory is there already. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

static volatile sig_atomic_t alarms;

static void on_alarm(int signal)
{
    (void)signal;
    alarms++;
}

static int die(const char *what, int number)
{
    fprintf(stderr, "%s %d: %s (%d alarms)\n", what, number, strerror(errno), (int)alarms);
    return 1;
}

static int append(const char *path, int number)
{
    char line[16];
    int fd, size = snprintf(line, sizeof line, "%d\n", number);
    while ((fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0644)) < 0 && errno == EINTR)
        ;
    if (fd < 0)
        return die("open", number);
    close(dup(fd)); /* a redirection: each write is sent before it returns */
    ssize_t written;
    while ((written = write(fd, line, (size_t)size)) < 0 && errno == EINTR)
        ;
    if (written != size)
        return die("write", number);
    return close(fd) < 0 && errno != EINTR ? die("close", number) : 0;
}

static int make(const char *directory, int number)
{
    char path[4096];
    int result;
    snprintf(path, sizeof path, "%s/%d", directory, number);
    while ((result = mkdir(path, 0755)) < 0 && errno == EINTR)
        ;
    return result < 0 ? die("mkdir", number) : 0;
}

int main(int argc, char **argv)
{
    if (argc != 4)
        return 2;
    struct sigaction action = {.sa_handler = on_alarm};
    action.sa_flags = strcmp(argv[2], "again") == 0 ? SA_RESTART : 0;
    sigaction(SIGALRM, &action, NULL);
    const struct timeval often = {.tv_usec = 50000};
    setitimer(ITIMER_REAL, &(struct itimerval){often, often}, NULL);
    char path[4096];
    snprintf(path, sizeof path, "%s/lines", argv[1]);
    for (int number = 0; number < atoi(argv[3]); number++) {
        if (append(path, number) != 0 || (number % 2 == 0 && make(argv[1], number) != 0))
            return 1;
    }
    return 0;
}
