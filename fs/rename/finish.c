/* finish: steps 4 and 5 of a rename that is decided (rename/steps.c).
 *
 * Who renames a directory knows all that others would have to read for them; where somebody comes
 * between, and of names that change places, he cleans up like everybody. He is answered before
 * that: 4 and 5 are of no use to him. But who syncs one of the names meanwhile, or what is below,
 * waits for them, since a power loss may take the third step back, and so does the next move
 * between two parents, since it looks at the names above.
 *
 * Another rename of this mount that wants one of both names takes it over: its mark is put instead
 * of 4 or 5, and no sooner. To others that is both puts without a pause between them.
 *
 * Enters from rename/steps.c; leaves to entries/marks.c and entries/home.c. */
#include "rename/steps.h"

/* So many renames in a row take over from each other; then both names are without a mark for a
 * moment, for those who wait on other mounts. */
enum { TAKEN_OVER_MAX = 7 };

static void cleaned_up(void *arg, int error)
{
    (void)error; /* it was decided: whoever meets a mark cleans up */
    step_end(arg, 0);
}

static bool is_new_name(const struct finishing *finishing)
{
    return finishing == &finishing->of->new_name;
}

/* What has become of the mark of who takes the name over. */
static void tell_next(struct finishing *finishing, const struct toystore_result *result)
{
    struct moving_name *next = finishing->next;
    finishing->next = NULL;
    if (next && is_new_name(finishing))
        step_begun(next, result);
    else if (next)
        step_claimed(next, result);
}

static void give_up(struct finishing *finishing)
{
    if (!list_linked(&finishing->name.link))
        return;
    list_remove(&finishing->name.link);
    tell_next(finishing, &(struct toystore_result){.status = TOYSTORE_CONFLICT});
}

static void clean_up(struct moving_name *moving)
{
    give_up(&moving->old_name);
    give_up(&moving->new_name);
    moving_clean_up(moving->fs, moving->from, cleaned_up, moving);
}

static void finish(struct finishing *finishing);

/* The next rename first: it may want the old name, too. */
static void finished(void *arg, const struct toystore_result *result)
{
    struct finishing *finishing = arg;
    tell_next(finishing, result);
    if (result->status != TOYSTORE_OK)
        clean_up(finishing->of);
    else if (is_new_name(finishing))
        finish(&finishing->of->old_name);
    else
        step_end(finishing->of, 0);
}

/* Steps 4 and 5. */
static void finish(struct finishing *finishing)
{
    struct decided *name = &finishing->name;
    struct moving_name *next = finishing->next;
    struct match over;
    list_remove(&name->link);
    match_of(&over, &name->mark, NULL);
    if (next == NULL) {
        moving_put(finishing->of->fs, name->key, NULL, name->comes, &over, NULL, finished,
                   finishing);
    } else if (is_new_name(finishing)) {
        next->source = over;
        step_begin(next, finished, finishing);
    } else {
        next->target = over;
        step_put(next, MOVING_CLAIM, finished, finishing);
    }
}

static void home_said(void *arg, int error)
{
    struct moving_name *moving = arg;
    if (error == 0)
        finish(&moving->new_name);
    else
        clean_up(moving);
}

static void will_finish(struct moving_name *moving, struct finishing *finishing,
                        struct decided name)
{
    *finishing = (struct finishing){.name = name, .of = moving};
    list_push_back(&moving->fs->decided, &finishing->name.link);
}

static void say_home(struct moving_name *moving, const struct toystore_op *done)
{
    will_finish(
        moving, &moving->new_name,
        (struct decided){.key = moving->to, .mark = moving->claim, .comes = &moving->moved});
    will_finish(moving, &moving->old_name,
                (struct decided){.key = moving->from, .mark = *done, .comes = &moving->behind});
    home_say(moving->fs, &moving->moved.attributes.file, moving->to, &moving->home, home_said,
             moving);
}

static void answer_now(struct moving_name *moving)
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

void finish_begin(struct moving_name *moving, const struct toystore_op *done)
{
    if (moving->knows_home)
        say_home(moving, done);
    else
        clean_up(moving);
    if (moves_one_directory(moving))
        answer_now(moving);
}

bool finish_hands_over(struct moving_name *moving, struct slice key,
                       const struct standing_at *wanted)
{
    struct decided *name = decided_at(moving->fs, key);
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
