/* run: one sequence on fresh directories, up to the first difference. */
#include "compare.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct timespec now(clockid_t clock)
{
    struct timespec time;
    clock_gettime(clock, &time);
    return time;
}

/* Until the clock that files are stamped with has gone on: then the times of this step and of the
 * last one differ. */
static void wait_for_tick(struct timespec last)
{
    static const struct timespec moment = {.tv_nsec = 500000};
    struct timespec time = now(CLOCK_REALTIME_COARSE);
    while (time.tv_sec < last.tv_sec ||
           (time.tv_sec == last.tv_sec && time.tv_nsec <= last.tv_nsec)) {
        nanosleep(&moment, NULL);
        time = now(CLOCK_REALTIME_COARSE);
    }
}

/* How many of the steps are made at once. */
static size_t burst_size(const struct step *steps, size_t count, bool ticks)
{
    size_t size = 1;
    bool is_alone = ticks || steps[0].call == CALL_fork || steps[0].call == CALL_tree;
    while (!is_alone && size < count && size < BURST_MAX && steps[size].is_hasty &&
           steps[size].process == steps[0].process && steps[size].call != CALL_fork &&
           steps[size].call != CALL_tree)
        size++;
    return size;
}

static void show(struct run *run, const char *text)
{
    for (int i = 0; i < SIDES; i++)
        snprintf(run->shown[run->count][i], sizeof run->shown[0][i], "%s", text);
    run->count++;
}

/* Attributes that one mount changed are seen by the other one some moments later. */
static bool compare_all(const int directories[DIRECTORIES], struct knowledge *known,
                        struct difference *ret)
{
    static const struct timespec moment = {.tv_nsec = 10000000};
    const int second[SIDES] = {directories[SECOND], directories[1]};
    if (known->between == NULL)
        return same_tree(known, directories, ret);
    bool is_first = false, is_second = false;
    known->is_tree = true;
    for (int tries = 0; tries < 20 && !is_second; tries++) {
        if (tries > 0)
            nanosleep(&moment, NULL);
        is_first = same_tree(known, directories, ret);
        is_second = is_first && same_tree(known, second, ret);
    }
    known->is_tree = false;
    if (!is_second)
        strncat(ret->text, is_first ? " (where p1 works)" : " (where p0 works)",
                sizeof ret->text - strlen(ret->text) - 1);
    return is_second;
}

/* false: the sequence ends here. */
static bool run_burst(const int directories[DIRECTORIES], struct cast *cast,
                      struct knowledge *known, const struct step *steps, size_t count,
                      struct run *run)
{
    const struct result *results[SIDES];
    size_t at = known->steps;
    if (known->ticks && at > 0)
        wait_for_tick(known->ended[at - 1]);
    known->began[at] = now(CLOCK_REALTIME_COARSE); /* files are stamped with no earlier one */
    known->ended[at] = known->began[at];
    if (steps[0].call == CALL_tree) {
        known->steps++;
        show(run, "-");
        return compare_all(directories, known, &run->difference);
    }
    bool answered = cast_steps(cast, steps, count, results, run->difference.text);
    for (size_t i = 0; i < count; i++) {
        known->began[at + i] = known->began[at];
        known->ended[at + i] = now(CLOCK_REALTIME);
        known->steps++;
    }
    if (!answered) {
        for (size_t i = 0; i < count; i++)
            show(run, "?");
        snprintf(run->difference.what, sizeof run->difference.what, "no answer");
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const struct result *const both[SIDES] = {&results[0][i], &results[1][i]};
        for (int side = 0; side < SIDES; side++)
            result_text(&steps[i], both[side], run->shown[run->count][side],
                        sizeof run->shown[0][side]);
        run->count++;
        if (!same_result(known, &steps[i], both, &run->difference))
            return false;
        if (known->between != NULL)
            between_note(known->between, &steps[i], both[1]);
    }
    return true;
}

/* With two mounts: a step, if its result is promised. */
static bool run_between(const int directories[DIRECTORIES], struct cast *cast,
                        struct knowledge *known, const struct step *step, struct run *run)
{
    if (!between_defines(known->between, step)) {
        run->left_out[run->count] = true;
        show(run, "left out");
        return true;
    }
    if (!between_wait(known->between, step, &run->difference)) {
        show(run, "?");
        return false;
    }
    return run_burst(directories, cast, known, step, 1, run);
}

static void open_directories(const struct place *place, const char *name,
                             int ret_directories[DIRECTORIES])
{
    for (int i = 0; i < DIRECTORIES; i++) {
        int above = place->directories[i];
        ret_directories[i] = -1;
        if (i == SECOND && above < 0)
            continue;
        if ((i != SECOND && mkdirat(above, name, 0700) < 0) ||
            (ret_directories[i] = openat(above, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0 ||
            (i != SECOND && fchmod(ret_directories[i], 0777) < 0)) {
            fprintf(stderr, "compare: side %d: %s: %s\n", i, name, strerror(errno));
            exit(2);
        }
    }
}

void run_steps(const struct place *place, const struct step *steps, size_t count, bool ticks,
               struct run *ret)
{
    static unsigned runs;
    static struct knowledge known;
    int directories[DIRECTORIES];
    char name[64];
    snprintf(name, sizeof name, "compare-%d-%u", getpid(), runs++);
    open_directories(place, name, directories);
    known.steps = known.pairs_count = 0;
    known.keeps_atime = place->keeps_atime;
    known.passes = place->passes;
    known.ticks = ticks;
    known.between = directories[SECOND] >= 0 ? between_start(directories) : NULL;
    struct cast *cast = cast_start(directories);
    ret->count = 0;
    memset(ret->left_out, 0, sizeof ret->left_out);
    ret->differs = false;
    while (ret->count < count && !ret->differs) {
        const struct step *next = &steps[ret->count];
        ret->differs = known.between != NULL
                           ? !run_between(directories, cast, &known, next, ret)
                           : !run_burst(directories, cast, &known, next,
                                        burst_size(next, count - ret->count, ticks), ret);
    }
    cast_end(cast);
    if (known.between != NULL) {
        between_end(known.between);
        close(directories[SECOND]);
    }
    for (int i = 0; i < SIDES; i++) {
        close(directories[i]);
        if (!tree_remove(place->directories[i], name) && !ret->differs) {
            differ(&ret->difference, "remove", "side %d: what is left cannot be removed: %s", i,
                   strerror(errno));
            ret->differs = true;
        }
    }
}
