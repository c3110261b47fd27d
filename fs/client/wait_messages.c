/* wait_messages: see wait_messages.h. A command has one thread, and one wait at a time. */
#include "client/wait_messages.h"

#include "base/clock.h"
#include "base/name_quoting.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum {
    GOAL_SIZE = 400,
    CAUSE_SIZE = 800,
    LINE_SIZE = GOAL_SIZE + CAUSE_SIZE + 2,
    SERIES_GAP_MS = 2000,  /* waits that follow each other this closely count as one */
    NEW_NUMBERS_MS = 60000 /* least time between two lines that differ only in their numbers */
};

static struct {
    char goal[GOAL_SIZE], cause[CAUSE_SIZE], said[LINE_SIZE];
    uint64_t quiet_since_ms; /* when the series of waits began, or the last line was printed */
    uint64_t ended_ms;       /* when the last wait ended */
    uint64_t silent_ms;      /* time spent waiting on the connection since its last useful reply */
    unsigned lines;
} waiting;

/* Skips the digits at `at` if they begin a word; those in a name such as "node2" stay. */
static const char *skip_number(const char *line, const char *at)
{
    if (at == line || at[-1] == ' ' || at[-1] == '(')
        while (isdigit((unsigned char)*at))
            at++;
    return at;
}

static bool have_same_words(const char *one, const char *other)
{
    const char *a = skip_number(one, one);
    const char *b = skip_number(other, other);
    while (*a != '\0' && *a == *b) {
        a = skip_number(one, a + 1);
        b = skip_number(other, b + 1);
    }
    return *a == *b;
}

static void say(const char *line)
{
    /* On a terminal, the line replaces a progress bar, which is then drawn again below it. */
    fprintf(stderr, "%stoystore: waiting for %s\n", isatty(STDERR_FILENO) ? "\r\033[K" : "",
            quote_text(line));
    snprintf(waiting.said, sizeof waiting.said, "%s", line);
    waiting.quiet_since_ms = monotonic_ms();
    waiting.lines++;
}

static void say_goal_if_due(void)
{
    char line[LINE_SIZE];
    uint64_t quiet_ms = monotonic_ms() - waiting.quiet_since_ms;
    if (waiting.goal[0] == '\0' || quiet_ms < WAITING_QUIET_MS)
        return;
    snprintf(line, sizeof line, "%s%s%s", waiting.goal, waiting.cause[0] != '\0' ? ": " : "",
             waiting.cause);
    if (strcmp(line, waiting.said) != 0 &&
        (quiet_ms >= NEW_NUMBERS_MS || !have_same_words(line, waiting.said)))
        say(line);
}

void waiting_for(const char *format, ...)
{
    va_list args;
    if (waiting.goal[0] == '\0' && monotonic_ms() - waiting.ended_ms > SERIES_GAP_MS)
        waiting.quiet_since_ms = monotonic_ms() - waiting.silent_ms;
    va_start(args, format);
    vsnprintf(waiting.goal, sizeof waiting.goal, format, args);
    va_end(args);
    waiting.cause[0] = '\0';
}

void waiting_because(const char *cause)
{
    snprintf(waiting.cause, sizeof waiting.cause, "%s", cause);
}

void waiting_end(void)
{
    if (waiting.goal[0] != '\0')
        waiting.ended_ms = monotonic_ms();
    waiting.goal[0] = '\0';
}

void waiting_sleep(unsigned ms)
{
    uint64_t end_ms = monotonic_ms() + ms;
    for (uint64_t at_ms = monotonic_ms(); at_ms < end_ms; at_ms = monotonic_ms()) {
        say_goal_if_due();
        long step_ms = (long)min_u64(end_ms - at_ms, WAITING_TICK_MS);
        nanosleep(&(struct timespec){.tv_nsec = step_ms * 1000000}, NULL);
    }
}

unsigned waiting_lines(void)
{
    return waiting.lines;
}

void waiting_on_silence(const char *node, uint64_t ms)
{
    char line[LINE_SIZE];
    waiting.silent_ms += ms;
    say_goal_if_due();
    if (waiting.silent_ms < WAITING_QUIET_MS || waiting.goal[0] != '\0')
        return;
    snprintf(line, sizeof line, "the node at %s to complete a request", node);
    if (strcmp(line, waiting.said) != 0)
        say(line);
}

void waiting_on_reply(void)
{
    waiting.silent_ms = 0;
}

uint64_t stall_ms(struct stall *stall, uint64_t mark)
{
    if (stall->since_ms == 0 || mark != stall->mark)
        *stall = (struct stall){mark, monotonic_ms()};
    return monotonic_ms() - stall->since_ms;
}
