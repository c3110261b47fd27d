/* Compares a tree in two snapshots; see tree_compare.h. The order of a listing depends only on the
 * names in it, so the walks of equal trees have the same steps. */
#include "tree/tree_compare.h"

#include "fs/core/store/keys.h"
#include "tree/walker.h"

#include <stdlib.h>

struct comparison {
    struct tree_compare_options options;
    struct walker *walkers[2];
    const struct walk_step *steps[2]; /* current step of each walk; NULL while it is awaited */
    bool is_same;                     /* true while no difference has been found */
};

static bool are_equal(const struct walk_step *a, const struct walk_step *b)
{
    if (a->event != b->event || a->failure != NULL || b->failure != NULL)
        return false;
    if (a->event == WALK_END || a->event == WALK_LEAVE)
        return true;
    const struct vfs_entry *x = a->entry, *y = b->entry;
    if (!op_equal(&x->identity.file, &y->identity.file))
        return false;
    if (a->depth == 0)
        return x->attr.st_mode == y->attr.st_mode && x->attr.st_uid == y->attr.st_uid &&
               x->attr.st_gid == y->attr.st_gid;
    return strcmp(x->name, y->name) == 0 && op_equal(&x->identity.version, &y->identity.version) &&
           x->identity.content_version == y->identity.content_version;
}

static bool has_ended(const struct walk_step *step)
{
    return step != NULL && step->event == WALK_END;
}

static void comparison_on_wake(void *arg)
{
    struct comparison *comparison = arg;
    const struct walk_step **steps = comparison->steps;
    for (;;) {
        for (size_t i = 0; i < 2; i++)
            if (steps[i] == NULL)
                steps[i] = walker_next(comparison->walkers[i]);
        if (steps[0] == NULL || steps[1] == NULL)
            return;
        if (has_ended(steps[0]) && has_ended(steps[1]))
            break;
        comparison->is_same = comparison->is_same && are_equal(steps[0], steps[1]) &&
                              comparison->options.goes_on(comparison->options.arg);
        for (size_t i = 0; i < 2; i++) {
            if (has_ended(steps[i]))
                continue;
            steps[i] = NULL;
            if (!comparison->is_same)
                walker_stop(comparison->walkers[i]);
        }
    }
    for (size_t i = 0; i < 2; i++)
        walker_free(comparison->walkers[i]);
    comparison->options.done(comparison->options.arg, comparison->is_same);
    free(comparison);
}

void tree_compare_start(const struct tree_compare_options *options)
{
    struct comparison *comparison = base_alloc(sizeof *comparison);
    struct walk_options walk = {
        .detail = VFS_LIST_BRIEF, .wake = comparison_on_wake, .arg = comparison};
    *comparison = (struct comparison){.options = *options, .is_same = true};
    for (size_t i = 0; i < 2; i++)
        comparison->walkers[i] = walker_new(options->vfs[i], options->top[i], &walk);
}
