/* waiting: tells the user what a command waits for, and notices a wait that makes no progress.
 *
 * A wait has a goal, and may have a cause that delays it. After WAITING_QUIET_MS, the line
 * "toystore: waiting for GOAL: CAUSE" goes to standard error, whether or not that is a terminal. It
 * is printed again when it changes. Without a goal, a node that does not answer is named instead.
 * Lines are printed only while the command blocks in waiting_sleep() or on its connection. */
#ifndef TOYSTORE_FS_CLIENT_WAITING_H
#define TOYSTORE_FS_CLIENT_WAITING_H

#include "base/base.h"

enum {
    WAITING_QUIET_MS = 7000,
    WAITING_TICK_MS = 500,
    /* A command fails after this long without progress if it knows an obstacle that only an
     * administrator can remove, and after WAITING_STALLED_MS in any case. */
    WAITING_BLOCKED_MS = 60000,
    WAITING_STALLED_MS = 900000
};

/* Sets the goal, a noun phrase, and clears the cause. The quiet time counts from the first goal of
 * a series, so that many short waits are explained too. */
__attribute__((format(printf, 1, 2))) void waiting_for(const char *format, ...);
/* Sets the cause, a sentence or "". Has no effect without a goal. */
void waiting_because(const char *cause);
void waiting_end(void);
/* Sleeps, and prints the line when it is due. */
void waiting_sleep(unsigned ms);
/* Returns the number of lines so far. A display that redraws itself must not move above one. */
unsigned waiting_lines(void);

/* For the connection: `node` has given no useful reply for another `ms`, or has given one. */
void waiting_on_silence(const char *node, uint64_t ms);
void waiting_on_reply(void);

/* Starts out zeroed. */
struct stall {
    uint64_t mark, since_ms;
};

/* Returns for how many milliseconds `mark`, a digest of the progress, has had its present value. */
uint64_t stall_ms(struct stall *stall, uint64_t mark);

#endif
