/* shrink: the few steps that suffice. Removes half of them, then quarters, down to single ones, and
 * runs what is left on fresh directories: whatever still shows the same kind of difference stays.
 */
#include "compare.h"

#include <string.h>
#include <time.h>

enum { TRIES = 4, LONGEST_S = 40, LONGEST_RUNS = 20 };

struct kind {
    enum call call;
    char what[sizeof((struct run *)0)->difference.what];
    unsigned tries; /* until it is taken for gone */
    time_t end;     /* what is left by then is shown */
    bool ticks;
};

static bool shows(const struct place *place, const struct step *steps, size_t count,
                  const struct kind *kind, struct run *ret)
{
    for (unsigned i = 0; i < kind->tries; i++) {
        run_steps(place, steps, count, kind->ticks, ret);
        if (ret->differs && steps[ret->count - 1].call == kind->call &&
            strcmp(ret->difference.what, kind->what) == 0)
            return true;
    }
    return false;
}

/* One pass in parts of so many steps; false: all of them are needed. */
static bool remove_parts(const struct place *place, struct step *steps, size_t *count, size_t part,
                         const struct kind *kind, struct run *run)
{
    static struct run tried;
    static struct step left[STEPS_MAX];
    size_t before = *count;
    for (size_t at = 0; at < *count && time(NULL) < kind->end;) {
        size_t gone = part < *count - at ? part : *count - at;
        memcpy(left, steps, at * sizeof *left);
        memcpy(left + at, steps + at + gone, (*count - at - gone) * sizeof *left);
        if (gone < *count && shows(place, left, *count - gone, kind, &tried)) {
            *count = tried.count;
            memcpy(steps, left, *count * sizeof *left);
            *run = tried;
        } else {
            at += gone;
        }
    }
    return *count < before;
}

/* What was not made is not needed. */
static size_t remove_left_out(struct step *steps, struct run *run)
{
    size_t count = 0;
    for (size_t i = 0; i < run->count; i++) {
        if (run->left_out[i])
            continue;
        steps[count] = steps[i];
        memcpy(run->shown[count++], run->shown[i], sizeof run->shown[i]);
    }
    run->count = count;
    return count;
}

size_t shrink(const struct place *place, struct step *steps, bool *ticks, struct run *run,
              bool *ret_steady)
{
    static struct run tried;
    struct kind kind = {steps[run->count - 1].call, "", 1, 0, true};
    size_t count = remove_left_out(steps, run);
    time_t start = time(NULL);
    memcpy(kind.what, run->difference.what, sizeof kind.what);
    /* Which step a time is of is clear only when each has its own. */
    if (!*ticks && strstr(kind.what, "tim") != NULL && shows(place, steps, count, &kind, &tried))
        *ticks = true;
    kind.ticks = *ticks;
    *ret_steady = true;
    for (int i = 0; i < 2 && *ret_steady; i++)
        *ret_steady = shows(place, steps, count, &kind, &tried);
    time_t longest = (time(NULL) - start) / 2 * LONGEST_RUNS;
    kind.end = time(NULL) + (longest > LONGEST_S ? longest : LONGEST_S);
    if (!*ret_steady)
        kind.tries = TRIES;
    for (size_t part = (count + 1) / 2; part > 0;) {
        /* Without one step another may have become needless. */
        if (!remove_parts(place, steps, &count, part, &kind, run) || part > 1)
            part /= 2;
    }
    return count;
}
