/* checkpoint_files: assigns the checkpoint files (*slots*, or *lasting files*) to checks, and
 * deletes their contents. One check at a time holds a slot; a second one of the same kind gets a
 * temporary file, and no checkpoints.
 *
 * A check deletes its checkpoint once its result has been reported, or its file has failed. What an
 * interrupted check has left is deleted by the next one of its kind, or when it has become too old.
 */
#include "core/check/check_priv.h"

static_assert((int)SLOTS == (int)LASTING_FILES, "each kind of check needs a lasting file");

static void wake_waiting(struct core *core, enum checkpoint_slot slot)
{
    struct check *check;
    POOL_EACH(check, &core->checker->checks)
    if (!check->is_ended && check->problem[0] == '\0' && check->checkpoint.slot == slot &&
        check->checkpoint.file == FILE_UNCLAIMED)
        check_wake(core, check, core->now_us);
}

bool slot_claim(struct core *core, struct check *check)
{
    if (check->checkpoint.slot == SLOT_NONE)
        return true;
    struct slot_state *slot = &core->checker->slots[check->checkpoint.slot];
    if (slot->state == SLOT_CLEANING || (slot->holder != NULL && slot->holder->is_ended))
        return false;
    if (slot->holder != NULL) {
        check->checkpoint.slot = SLOT_NONE;
        return true;
    }
    slot->holder = check;
    slot->state = SLOT_MAY_HAVE_FILE;
    check->checkpoint.file = FILE_FOREIGN;
    return true;
}

static void discard(struct scratch_file *file)
{
    struct lasting_file *lasting = container_of(file, struct lasting_file, file);
    lasting->discard(lasting);
}

void slot_discard(struct check *check)
{
    discard(check->scratch.file);
}

bool slot_discard_if_useless(struct core *core, struct check *check)
{
    struct checkpoint *checkpoint = &check->checkpoint;
    bool has_checkpoint = checkpoint->has_continued || checkpoint->saves > 0;
    bool is_file_intact = check->scratch.error == 0 || check->scratch.error == -ECANCELED;
    if (checkpoint->file != FILE_OWN ||
        (has_checkpoint && is_file_intact && !checkpoint->is_reported))
        return false;
    checkpoint->file = FILE_DISCARDED;
    for (unsigned id = 0; id < SORTERS; id++) /* or the job would write them again */
        sorter_clear(&check->sorters[id]);
    check_start_job(core, check, slot_discard);
    return true;
}

void slot_release(struct core *core, struct check *check)
{
    if (check->checkpoint.file == FILE_UNCLAIMED)
        return;
    struct slot_state *slot = &core->checker->slots[check->checkpoint.slot];
    slot->holder = NULL;
    if (check->checkpoint.file == FILE_DISCARDED)
        slot->state = SLOT_EMPTY;
    wake_waiting(core, check->checkpoint.slot);
}

/* ---- cleaning ---- */

static void clean_run(struct scratch_job *job, struct scratch_file *file)
{
    struct slot_state *slot = container_of(job, struct slot_state, job);
    if (slot->discards)
        discard(file);
    else
        checkpoint_read_file(file, &slot->image);
}

static void clean_start(struct core *core, enum checkpoint_slot number, bool discards);

static void clean_on_event(struct core *core, const struct core_event *event, struct resume resume)
{
    enum checkpoint_slot number = (enum checkpoint_slot)resume.handle;
    struct slot_state *slot = &core->checker->slots[number];
    if (event->more)
        return;
    bool is_fresh = checkpoint_is_fresh(core, &slot->image);
    buf_free(&slot->image);
    if (!slot->discards && !is_fresh) {
        clean_start(core, number, true);
        return;
    }
    slot->state = is_fresh ? SLOT_MAY_HAVE_FILE : SLOT_EMPTY;
    scratch_file_delete(core, LASTING_FILE_FIRST + number);
    wake_waiting(core, number);
}

static void clean_start(struct core *core, enum checkpoint_slot number, bool discards)
{
    struct slot_state *slot = &core->checker->slots[number];
    slot->state = SLOT_CLEANING;
    slot->discards = discards;
    slot->job.run = clean_run;
    scratch_job_start(core, LASTING_FILE_FIRST + number, &slot->job,
                      resume_to(clean_on_event, number, 0));
}

void slots_clean(struct core *core)
{
    for (unsigned number = 0; number < SLOTS; number++) {
        const struct slot_state *slot = &core->checker->slots[number];
        if (slot->holder == NULL && slot->state == SLOT_MAY_HAVE_FILE)
            clean_start(core, (enum checkpoint_slot)number, false);
    }
}
