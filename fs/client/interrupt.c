/* Deferred signals; see interrupt.h. */
#include "client/interrupt.h"

#include "base/stdout_errors.h"

#include <signal.h>

static volatile sig_atomic_t pending_signal;

static void note_signal(int number)
{
    pending_signal = number;
}

void interrupt_defer(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGTERM};
    const struct sigaction note = {.sa_handler = note_signal,
                                   .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        struct sigaction before;
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
            sigaction(numbers[i], &note, NULL);
    }
}

bool interrupt_is_pending(void)
{
    return pending_signal != 0;
}

void interrupt_deliver(void)
{
    if (pending_signal != 0 && output_flush())
        raise(pending_signal);
}
