/* holder: opens a file, makes a few calls with long pauses, reads all of it, and closes it. The
 * first error ends the session. A holder that writes changes only blocks of its own. */
#include "sim/open_files/open_files.h"

#include "fs/core/content/open_file_content.h"
#include "fs/core/inodes/inode.h"

#include <fcntl.h>

static const struct fs_caller root = {.pid = 20};

static void holder_on_turn(struct sim *sim, struct sim_event *event);
static void holder_on_round(struct sim *sim, struct sim_event *event);

static unsigned index_of(const struct holder *holder)
{
    return (unsigned)(holder - open_files_of(holder->sim)->holders);
}

static void say(const struct holder *holder, const char *what, int error)
{
    static const char *const kinds[] = {"reader", "writer", "download"};
    char file[OP_TEXT_SIZE + 1];
    op_text(file, &holder->file);
    trace_say(holder->sim, &holder->sim->nodes[holder->mount->node],
              "open: %s %u of %s (%s) %s: %d", kinds[holder->kind], index_of(holder),
              open_files_name(holder->name), file, what, error);
}

static void schedule(const struct holder *holder, uint64_t at_us, sim_fire_fn *fire)
{
    sim_at(holder->sim, max_u64(at_us, holder->sim->now_us + 1), fire)->a = index_of(holder);
}

void holder_rest(struct holder *holder)
{
    struct sim *sim = holder->sim;
    schedule(holder, sim->now_us + movers_between(sim, 0, 2 * SECOND), holder_on_turn);
}

/* ---- the end of a session ---- */

static void holder_on_closed(void *arg)
{
    struct holder *holder = arg;
    holder->mount->users--;
    holder->mount = NULL;
    holder_rest(holder);
}

static void holder_on_released(void *arg, const struct fs_answer *answer)
{
    (void)answer;
    holder_on_closed(arg);
}

static void holder_on_close(struct sim *sim, struct sim_event *event)
{
    struct holder *holder = &open_files_of(sim)->holders[event->a];
    say(holder, "closes", 0);
    holder->file = (struct op_id){0};
    vfs_close(holder->download);
    if (holder->vfs != NULL)
        vfs_free(holder->vfs, holder_on_closed, holder);
    else if (holder->handle != 0)
        fs_release(holder->mount->fs, holder->handle, holder_on_released, holder);
    else
        holder_on_closed(holder);
}

/* Ends the session and returns true if the call has failed, or the mount has died. */
static bool holder_fails(struct holder *holder, const char *call, int error)
{
    say(holder, call, error);
    if (error == 0 && !holder->mount->dead)
        return false;
    if (!holder->mount->dead && holder->file.sequence != 0)
        guarantee_check_failure(holder, error);
    schedule(holder, 0, holder_on_close);
    return true;
}

/* ---- rounds ---- */

static void holder_pause(struct holder *holder)
{
    struct sim *sim = holder->sim;
    uint64_t at_us = sim->now_us + movers_between(sim, 0, 8 * SECOND);
    if (holder->call_us >= holder->closes_us)
        schedule(holder, 0, holder_on_close);
    else
        schedule(holder, min_u64(at_us, holder->closes_us), holder_on_round);
}

static void holder_on_read(void *arg, const struct fs_answer *answer)
{
    struct holder *holder = arg;
    size_t size = 0;
    if (holder_fails(holder, "reads", answer->error))
        return;
    for (size_t i = 0; i < answer->iov_count; size += answer->iov[i++].iov_len)
        memcpy(holder->bytes + size, answer->iov[i].iov_base, answer->iov[i].iov_len);
    contents_check(holder, slice_of(holder->bytes, size));
    holder_pause(holder);
}

static void holder_on_downloaded(void *arg, const struct vfs_result *result)
{
    struct holder *holder = arg;
    if (holder_fails(holder, "reads", result->error))
        return;
    contents_check(holder, slice_of(holder->bytes, result->size));
    holder_pause(holder);
}

static void holder_read(struct holder *holder)
{
    uint64_t offset = (uint64_t)holder->range.first * OPEN_BLOCK_SIZE;
    size_t size = (size_t)holder->range.count * OPEN_BLOCK_SIZE;
    if (movers_between(holder->sim, 0, 3) > 0)
        mover_services_drop_cache(holder->mount);
    if (holder->download != NULL)
        vfs_read(holder->download, offset, holder->bytes, size, holder_on_downloaded, holder);
    else
        fs_read(holder->mount->fs, holder->handle, offset, size, holder_on_read, holder);
}

static void holder_on_synced(void *arg, const struct fs_answer *answer)
{
    if (!holder_fails(arg, "syncs", answer->error))
        holder_pause(arg);
}

static void holder_on_written(void *arg, const struct fs_answer *answer)
{
    struct holder *holder = arg;
    if (!holder_fails(holder, "writes", answer->error))
        fs_fsync(holder->mount->fs, holder->handle, holder_on_synced, holder);
}

static void holder_write(struct holder *holder)
{
    enum { OWN_BLOCKS = OPEN_FILE_BLOCKS / OPEN_HOLDERS };
    struct sim *sim = holder->sim;
    uint32_t stamp = contents_new_stamp(sim);
    unsigned count = (unsigned)movers_between(sim, 1, 2 * (uint64_t)OWN_BLOCKS);
    struct open_range range = {index_of(holder) * OWN_BLOCKS, (unsigned)min_u64(count, OWN_BLOCKS)};
    range.first += (unsigned)movers_between(sim, 0, OWN_BLOCKS - range.count);
    for (unsigned i = 0; i < range.count; i++)
        holder->stamps[range.first + i] = stamp;
    fs_write(holder->mount->fs, holder->handle, (uint64_t)range.first * OPEN_BLOCK_SIZE,
             contents_of(stamp, range), O_RDWR, root, holder_on_written, holder);
}

static void holder_on_round(struct sim *sim, struct sim_event *event)
{
    struct holder *holder = &open_files_of(sim)->holders[event->a];
    if (holder->mount->dead) {
        holder_on_close(sim, event);
        return;
    }
    if (sim->nodes[holder->mount->node].paused) {
        schedule(holder, sim->now_us + 100 * MS, holder_on_round);
        return;
    }
    holder->call_us = sim->now_us;
    holder->range = (struct open_range){0, OPEN_FILE_BLOCKS};
    if (sim->now_us >= holder->closes_us) {
        holder_read(holder);
    } else if (holder->kind == HOLDER_WRITES && movers_between(sim, 0, 2) > 0) {
        holder_write(holder);
    } else {
        holder->range.count = (unsigned)movers_between(sim, 1, OPEN_FILE_BLOCKS / 4);
        holder->range.first =
            (unsigned)movers_between(sim, 0, OPEN_FILE_BLOCKS - holder->range.count);
        holder_read(holder);
    }
}

/* ---- the start of a session ---- */

static void holder_hold(struct holder *holder, const struct toystore_op *file)
{
    struct sim *sim = holder->sim;
    bool is_brief = movers_between(sim, 0, 3) == 0;
    holder->file = op_from_public(*file);
    holder->closes_us = sim->now_us + movers_between(sim, 1, (is_brief ? 3 : 25) * SECOND);
    say(holder, "holds", 0);
    holder->guarantee.opened_us = sim->now_us;
    holder_pause(holder);
    if (!is_brief && !sim->nodes[holder->mount->node].storing)
        changer_aim_outage(sim, holder->name);
}

static void holder_on_download_opened(void *arg, const struct vfs_result *result)
{
    struct holder *holder = arg;
    holder->download = result->file;
    if (holder_fails(holder, "opens", result->error))
        return;
    struct vfs_identity identity = vfs_node_identity(result->node);
    holder_hold(holder, &identity.file);
}

static void holder_on_opened(void *arg, const struct fs_answer *answer)
{
    struct holder *holder = arg;
    holder->handle = answer->error == 0 ? answer->handle : 0;
    if (!holder_fails(holder, "opens", answer->error))
        holder_hold(holder, &handle_get(holder->mount->fs, holder->handle)->content->file);
}

static void holder_on_found(void *arg, const struct fs_answer *answer)
{
    struct holder *holder = arg;
    if (!holder_fails(holder, "looks up", answer->error))
        fs_open(holder->mount->fs, answer->node, holder->kind == HOLDER_WRITES ? O_RDWR : O_RDONLY,
                root, holder_on_opened, holder);
}

static void holder_on_turn(struct sim *sim, struct sim_event *event)
{
    struct open_files *state = open_files_of(sim);
    struct holder *holder = &state->holders[event->a];
    if (sim->healed)
        return;
    *holder = (struct holder){.sim = sim, .mount = open_files_use_mount(sim)};
    if (holder->mount == NULL) {
        holder_rest(holder);
        return;
    }
    uint64_t drawn = movers_between(sim, 0, 3);
    holder->name = (unsigned)movers_between(sim, 0, OPEN_NAMES - 1);
    if (drawn == 0)
        holder->kind = HOLDER_DOWNLOADS;
    else if (drawn == 1 && holder->name < state->in_place_names)
        holder->kind = HOLDER_WRITES;
    guarantee_begin(holder);
    const char *name = open_files_name(holder->name);
    if (holder->kind == HOLDER_DOWNLOADS) {
        holder->vfs = open_files_new_vfs(holder->mount);
        vfs_open(holder->vfs, (struct vfs_path){.text = name}, holder_on_download_opened, holder);
    } else {
        fs_lookup(holder->mount->fs, FS_ROOT, name, root, holder_on_found, holder);
    }
}
