/* calls: one function for each kind of step. Each makes its call and returns what that returned;
 * errno says why it failed. */
#ifndef TOYSTORE_TESTS_COMPARE_CALLS_H
#define TOYSTORE_TESTS_COMPARE_CALLS_H

#include <fcntl.h>

#include "compare.h"

/* Flags of every open: a fifo without a reader would keep its writer waiting. */
enum { ALWAYS = O_NONBLOCK | O_CLOEXEC, WRITE_MAX = 1 << 20 };

typedef int64_t call_fn(struct actor *actor, const struct step *step, struct result *ret);
#define CALL(name, weight, text) call_fn do_##name;
#include "calls.def"
#undef CALL

extern char written[WRITE_MAX]; /* room for what is written next */
int64_t stat_of(int directory, const char *path, struct result *ret);
int64_t read_into(struct result *ret, int64_t got); /* notes how much was read, and returns it */

#endif
