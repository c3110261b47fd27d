/* intent_cleanup: steps 4 and 5 of a committed rename (rename/directory_rename_steps.c).
 *
 * A mount that renames a directory already has the data for these steps, and reads nothing. After a
 * concurrent change, and for an exchange, it runs the same cleanup as any other mount. A directory
 * rename returns before these steps. An fsync of either name, or of anything below, waits for them.
 * The next move between parents also waits, because it reads the ancestors.
 *
 * Another rename of this mount that needs one of the names takes it over: its intent record is put
 * in place of step 4 or 5, and no earlier. To other mounts this equals both puts without a gap. */
#include "fs/core/rename/directory_rename_steps.h"

/* Limit on consecutive takeovers. After that, both names are briefly free of intent records, so
 * that waiting mounts do not starve. */
enum { TAKEN_OVER_MAX = 7 };

static void finish_on_cleaned_up(void *arg, int error)
{
    (void)error; /* the rename is committed; any mount that finds an intent record cleans up */
    step_end(arg, 0);
}

static bool is_new_name(const struct finishing *finishing)
{
    return finishing == &finishing->of->new_name;
}

/* Passes the result of the put to the rename that takes the name over, if there is one. */
static void notify_next(struct finishing *finishing, const struct toystore_result *result)
{
    struct rename_steps *next = finishing->next;
    finishing->next = NULL;
    if (next && is_new_name(finishing))
        step_begun(next, result);
    else if (next)
        step_claimed(next, result);
}

static void abandon_name(struct finishing *finishing)
{
    if (!list_linked(&finishing->name.link))
        return;
    list_remove(&finishing->name.link);
    notify_next(finishing, &(struct toystore_result){.status = TOYSTORE_CONFLICT});
}

static void clean_up(struct rename_steps *moving)
{
    abandon_name(&moving->old_name);
    abandon_name(&moving->new_name);
    rename_intent_clean_up(moving->fs, moving->from, finish_on_cleaned_up, moving);
}

static void finish_name(struct finishing *finishing);

/* Handles the put that finalizes the new name (step 4) or the old name (step 5): goes on to step 5,
 * ends the rename, or cleans up after a failure. A rename that takes the name over is notified
 * first, because it may take over the old name too. */
static void finish_on_put(void *arg, const struct toystore_result *result)
{
    struct finishing *finishing = arg;
    notify_next(finishing, result);
    if (result->status != TOYSTORE_OK)
        clean_up(finishing->of);
    else if (is_new_name(finishing))
        finish_name(&finishing->of->old_name);
    else
        step_end(finishing->of, 0);
}

/* Replaces the intent record at one name with its final entry (step 4 or 5), or with the intent
 * record of the rename that takes the name over. */
static void finish_name(struct finishing *finishing)
{
    struct committed_name *name = &finishing->name;
    struct rename_steps *next = finishing->next;
    struct match over;
    list_remove(&name->link);
    match_of(&over, &name->mark, NULL);
    if (next == NULL) {
        rename_intent_put(finishing->of->fs, name->key, NULL, name->comes, &over, NULL,
                          finish_on_put, finishing);
    } else if (is_new_name(finishing)) {
        next->source = over;
        step_begin(next, finish_on_put, finishing);
    } else {
        next->target = over;
        step_put(next, MOVING_CLAIM, finish_on_put, finishing);
    }
}

static void finish_on_location_written(void *arg, int error)
{
    struct rename_steps *moving = arg;
    if (error == 0)
        finish_name(&moving->new_name);
    else
        clean_up(moving);
}

static void register_name(struct rename_steps *moving, struct finishing *finishing,
                          struct committed_name name)
{
    *finishing = (struct finishing){.name = name, .of = moving};
    list_push_back(&moving->fs->decided, &finishing->name.link);
}

static void write_location(struct rename_steps *moving, const struct toystore_op *done)
{
    register_name(
        moving, &moving->new_name,
        (struct committed_name){.key = moving->to, .mark = moving->claim, .comes = &moving->moved});
    register_name(
        moving, &moving->old_name,
        (struct committed_name){.key = moving->from, .mark = *done, .comes = &moving->behind});
    dir_location_write(moving->fs, &moving->moved.attributes.file, moving->to, &moving->home,
                       finish_on_location_written, moving);
}

static void reply_early(struct rename_steps *moving)
{
    void (*done)(void *arg, int error) = moving->done;
    moving->done = NULL;
    moving->taken = *moving->turn;
    *moving->turn = NULL;
    moving->hold.names[0] = moving->from;
    moving->hold.names[1] = moving->to;
    firm_hold(moving->fs, &moving->hold);
    done(moving->arg, 0);
}

void finish_begin(struct rename_steps *moving, const struct toystore_op *done)
{
    if (moving->knows_home)
        write_location(moving, done);
    else
        clean_up(moving);
    if (moves_one_directory(moving))
        reply_early(moving);
}

bool finish_take_over(struct rename_steps *moving, struct slice key,
                      const struct saved_entry *wanted)
{
    struct committed_name *name = rename_committed_at(moving->fs, key);
    if (name == NULL || moving->exchange || name->comes->kind != wanted->kind ||
        !op_equal(&name->comes->attributes.file, &wanted->attributes.file))
        return false;
    struct finishing *finishing = container_of(name, struct finishing, name);
    if (finishing->next || finishing->of->taken_over >= TAKEN_OVER_MAX ||
        is_new_name(finishing) != (wanted == &moving->moved))
        return false;
    finishing->next = moving;
    if (moving->taken_over <= finishing->of->taken_over)
        moving->taken_over = finishing->of->taken_over + 1;
    return true;
}
