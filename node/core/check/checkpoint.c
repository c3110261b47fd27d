/* checkpoint: lets a check continue after its node or its command has ended
 * (protocol/checks.md#checkpoints). Between two entries or two files, all that a check knows is in
 * its scratch space and in a few fields. A checkpoint is an image of those, so a check that
 * continues from it is the same as one that was slow.
 *
 * The stored form is the head, the rest of the image, and a checksum. A checkpoint that cannot be
 * saved or loaded costs only the work that it would have kept. */
#include "core/check/check_priv.h"

#include "base/struct_serializer.h"
#include "core/members/members.h"
#include "core/view/view.h"

#include <stdlib.h>

/* Raise this with any change of the image, or of the records in the sorters and the table. */
enum { CHECKPOINT_FORMAT = 1 };

/* A check stores a checkpoint whenever its own work has grown by this share, within these multiples
 * of job_keys_min(). */
enum { SAVE_SHARE = 16, SAVE_MULTIPLE_MAX = 128 };

static uint64_t format_of(const struct core *core, const struct check *check)
{
    const uint64_t facts[] = {CHECKPOINT_FORMAT, core->protocol.speaks, sizeof *check,
                              check->scratch.buffer_size};
    return hash64(slice_of(facts, sizeof facts));
}

/* ---- the image ---- */

static void directories_image(struct image *image, struct directories *directories)
{
    struct directory_table *table = &directories->table;
    struct scratch_array *arrays[] = {&table->nodes, &table->edges, &table->version_entries,
                                      &table->keys, &table->children};
    for (size_t i = 0; i < ARRAY_COUNT(arrays); i++)
        scratch_array_image(image, arrays[i]);
    IMAGE_VALUE(image, directories->locations);
    image_buf(image, &directories->prefix);
    IMAGE_VALUE(image, directories->counts);
    image_buf(image, &directories->version_entries);
}

static void suspects_image(struct image *image, struct suspects *suspects)
{
    IMAGE_VALUE(image, suspects->counts);
    IMAGE_VALUE(image, suspects->overflowed);
    IMAGE_VALUE(image, suspects->last_file);
    IMAGE_VALUE(image, suspects->confirmed);
    IMAGE_VALUE(image, suspects->settle_ms);
    image_count(image, &suspects->filter_size);
    if (image_loads(image) && suspects->filter_size > 0)
        suspects->filter = base_alloc(suspects->filter_size);
    image_bytes(image, suspects->filter, suspects->filter_size);
}

static void check_image(struct image *image, struct check *check, struct buf *last_name)
{
    IMAGE_VALUE(image, check->checkpoint.saved_half);
    IMAGE_VALUE(image, check->checkpoint.keys);
    IMAGE_VALUE(image, check->pass);
    IMAGE_VALUE(image, check->repeats);
    IMAGE_VALUE(image, check->keys_read);
    IMAGE_VALUE(image, check->name_range);
    image_buf(image, last_name);
    IMAGE_VALUE(image, check->last_file);
    IMAGE_VALUE(image, check->result.summary); /* it has no problem yet */
    IMAGE_VALUE(image, check->views);
    check->views.plan.forgotten = check->views.settings.forgotten;
    scratch_image(image, &check->scratch);
    for (unsigned id = 0; id < SORTERS; id++)
        sorter_image(image, &check->sorters[id]);
    directories_image(image, &check->directories);
    suspects_image(image, &check->suspects);
}

static struct checkpoint_head head_of(const struct buf *image)
{
    struct checkpoint_head head;
    IMAGE_VALUE(&(struct image){.in = buf_slice(image)}, head);
    return head;
}

static uint64_t worked_us(const struct core *core, const struct check *check)
{
    return check->checkpoint.earlier_work_us + (core->now_us - check->began_us);
}

/* ---- saving ---- */

static void save(struct check *check)
{
    struct checkpoint *checkpoint = &check->checkpoint;
    struct lasting_file *file = container_of(check->scratch.file, struct lasting_file, file);
    uint64_t checksum = hash64(buf_slice(&checkpoint->image));
    buf_append(&checkpoint->image, &checksum, sizeof checksum);
    int error = scratch_flush(&check->scratch);
    if (error == 0)
        error = file->save(file, buf_slice(&checkpoint->image));
    if (error == 0)
        scratch_on_checkpoint(&check->scratch);
    checkpoint->save_error = error;
    buf_free(&checkpoint->image);
}

/* The job between the halves of a pass is long, so a checkpoint follows it. */
static bool is_due(const struct core *core, const struct checkpoint *checkpoint,
                   enum pass_half half)
{
    uint64_t least = job_keys_min(core->config.check_buffer_size);
    uint64_t interval = min_u64((checkpoint->keys - checkpoint->earlier_keys) / SAVE_SHARE,
                                SAVE_MULTIPLE_MAX * least);
    return checkpoint->keys >= checkpoint->saved_keys + max_u64(interval, least) ||
           (checkpoint->keys >= least && half != checkpoint->saved_half);
}

bool checkpoint_save_if_due(struct core *core, struct check *check, enum pass_half half)
{
    struct checkpoint *checkpoint = &check->checkpoint;
    if (checkpoint->file != FILE_OWN || check->problem[0] != '\0' ||
        !is_due(core, checkpoint, half))
        return false;
    assert(check->file.step == FILE_NEXT && check->fetches.open == 0);
    struct image image = {.out = &checkpoint->image};
    checkpoint->saved_keys = checkpoint->keys;
    checkpoint->saved_half = half;
    checkpoint->head.token =
        checkpoint->options.earlier_token != 0 ? checkpoint->options.earlier_token : check->token;
    checkpoint->head.times.active_us = core_cluster_us(core);
    checkpoint->head.times.worked_us = worked_us(core, check);
    checkpoint->head.layout_oldest = check->layout_oldest;
    checkpoint->head.layout_newest = check->layout_newest;
    IMAGE_VALUE(&image, checkpoint->head);
    check_image(&image, check, &check->streams[STREAM_OF_NAMES].taken);
    check_start_job(core, check, save);
    return true;
}

void checkpoint_on_job_end(struct core *core, struct check *check)
{
    int error = check->checkpoint.save_error;
    if (check->job.work != save)
        return;
    check->checkpoint.saves += error == 0;
    if (error != 0 && error != -ENOTSUP && error != -ECANCELED)
        core_log(core, LOG_INFO, "the check goes on without a new checkpoint: %s",
                 strerror(-error));
}

/* ---- continuing ---- */

void checkpoint_read_file(struct scratch_file *file, struct buf *ret)
{
    struct lasting_file *lasting = container_of(file, struct lasting_file, file);
    uint64_t checksum;
    if (lasting->load(lasting, ret) != 0 ||
        ret->size < sizeof(struct checkpoint_head) + sizeof checksum) {
        buf_free(ret);
        return;
    }
    ret->size -= sizeof checksum;
    memcpy(&checksum, ret->blob->data + ret->size, sizeof checksum);
    if (checksum != hash64(buf_slice(ret)))
        buf_free(ret);
}

bool checkpoint_is_fresh(const struct core *core, const struct buf *image)
{
    struct checkpoint_head head = head_of(image);
    return job_may_continue(&head.times, core_cluster_us(core));
}

static bool is_of_same_command(const struct check *check, const struct checkpoint_head *head)
{
    return head->token != 0 && check->checkpoint.options.earlier_token == head->token;
}

/* Whatever its own command has read is recent enough for a check. */
static bool is_wanted(const struct core *core, const struct check *check,
                      const struct checkpoint_head *head)
{
    return is_of_same_command(check, head) ||
           (check->checkpoint.options.continues &&
            job_may_continue(&head->times, core_cluster_us(core)));
}

void checkpoint_on_loaded(const struct core *core, struct check *check)
{
    struct checkpoint *checkpoint = &check->checkpoint;
    struct checkpoint_head earlier = head_of(&checkpoint->image);
    checkpoint->head.format = format_of(core, check);
    checkpoint->head.scope = hash64_seeded(check->prefix, hash64_seeded(check->path, core->id));
    bool is_superseded = checkpoint->options.is_automatic &&
                         last_check(core)->summary.time_s > earlier.times.active_us / 1000000;
    if (is_wanted(core, check, &earlier) && earlier.format == checkpoint->head.format &&
        earlier.scope == checkpoint->head.scope && !is_superseded)
        checkpoint->earlier_work_us = earlier.times.worked_us;
    else
        buf_free(&checkpoint->image);
}

void checkpoint_note_start(const struct core *core, struct check *check, uint64_t damage)
{
    struct checkpoint_head *head = &check->checkpoint.head;
    head->times.began_us = core_cluster_us(core);
    head->removed = check->removed;
    head->damage = damage;
    head->awaited_merge = check_awaits_merge(core);
}

/* A new command vouches for the time since it began, so it relies on earlier reads only if nothing
 * is known to have been damaged since. The other callers have waited for the check all along. */
enum checkpoint_verdict checkpoint_judge(const struct core *core, const struct check *check)
{
    const struct check_options *options = &check->checkpoint.options;
    const struct checkpoint_head *now = &check->checkpoint.head;
    struct checkpoint_head then = head_of(&check->checkpoint.image);
    if (!is_wanted(core, check, &then) || then.removed != now->removed ||
        then.layout_oldest != check->layout_oldest || then.layout_newest != check->layout_newest ||
        (now->awaited_merge && !then.awaited_merge))
        return CHECKPOINT_USELESS;
    if (options->is_automatic || is_of_same_command(check, &then))
        return CHECKPOINT_USABLE;
    if (now->damage == DAMAGE_UNKNOWN || !op_id_equal(&then.losses, &now->losses))
        return CHECKPOINT_USELESS;
    return now->damage == 0 || now->damage == then.damage ? CHECKPOINT_USABLE
                                                          : CHECKPOINT_DAMAGED_SINCE;
}

enum pass_half checkpoint_restore(const struct core *core, struct check *check)
{
    struct checkpoint *checkpoint = &check->checkpoint;
    struct image image = {.in = buf_slice(&checkpoint->image)};
    struct buf last_name = {0};
    IMAGE_VALUE(&image, checkpoint->head);
    check_image(&image, check, &last_name);
    assert(!image.is_short && image.in.size == 0); /* its checksum and its format are right */
    buf_free(&checkpoint->image);
    scratch_on_checkpoint(&check->scratch);
    checkpoint->saved_keys = checkpoint->earlier_keys = checkpoint->keys;
    checkpoint->file = FILE_OWN;
    checkpoint->has_continued = true;
    check->first_pass_ended_us = core->now_us;
    if (checkpoint->saved_half == HALF_NAMES)
        check_names_begin(check, buf_slice(&last_name));
    buf_free(&last_name);
    return checkpoint->saved_half;
}

uint64_t checkpoint_paused_us(const struct core *core, const struct check *check)
{
    uint64_t end_us = check->checkpoint.head.times.began_us + worked_us(core, check);
    uint64_t now_us = core_cluster_us(core);
    return check->checkpoint.has_continued && now_us > end_us ? now_us - end_us : 0;
}
