/* Stages the contents of one regular file; see stage_new_entries.h.
 *
 * A small file appears complete or not at all. A large one grows as N.part, is made durable every
 * second, and is renamed when it is complete. Ranges arrive in ascending order, so the size of
 * N.part is the offset at which the next run continues. */
#include "client/files/file_extents.h"
#include "mirror/receive/stage_new_entries.h"

#include "mirror/receive/lost_file_check.h"
#include "mirror/receive/receiver_lock.h"
#include "vfs/vfs_rename_and_update.h"

#include <stdlib.h>

enum {
    SMALL_SIZE_MAX = 1 << 20,
    SAVE_MS = 1000,
    SAVE_BYTES = 8 << 20,
    KEEP_STEP = 64 << 20 /* bytes copied from the old version between two checks whether to sync */
};

static bool is_large(const struct stage_file *file)
{
    return file->size > SMALL_SIZE_MAX;
}

/* Waits for a call and clears its reply. Returns the file that the call has opened, or NULL. */
static struct vfs_file *wait_for(struct stage_file *file, struct reply *reply)
{
    scanned_tree_wait(&file->stage->scanned, reply, &file->stage->plan->tree, file->entry);
    struct vfs_file *opened = reply->file;
    reply_clear(reply);
    return opened;
}

static struct vfs_file *create_at(struct stage_file *file, struct vfs_path path)
{
    struct reply reply = {0};
    vfs_create(file->stage->scanned.io.vfs, path, VFS_EXCLUSIVE, NULL, reply_store, &reply);
    struct vfs_file *created = wait_for(file, &reply);
    vfs_belongs_in(created, stage_home(file->stage, file->entry));
    return created;
}

void stage_file_begin(struct stage_file *file, struct stage *stage, size_t index)
{
    struct reply reply = {0};
    *file = (struct stage_file){.stage = stage,
                                .entry = entry_list_at(&stage->needs.entries, index),
                                .offset = needs_offset_at(&stage->needs, index),
                                .saved_ms = run_now_ms()};
    file->size = tree_get(&stage->plan->tree, file->entry).attr.size;
    struct short_name name = staging_part(file->entry);
    struct vfs_path part = scanned_tree_child(&stage->scanned, TREE_TOP, name.text);
    receiver_lock_require(stage->run->lock);
    if (!is_large(file)) {
        struct tree_name place;
        stage->writing = create_at(file, stage_place(stage, file->entry, &place));
        return;
    }
    if (tree_child(&stage->scanned.tree, TREE_TOP, name.text) == TREE_NONE) {
        vfs_commit(create_at(file, part), NULL, reply_store, &reply);
        wait_for(file, &reply);
    }
    vfs_update(stage->scanned.io.vfs, part, reply_store, &reply);
    stage->writing = wait_for(file, &reply);
    vfs_belongs_in(stage->writing, stage_home(stage, file->entry));
}

static void save(struct stage_file *file)
{
    struct reply reply = {0};
    receiver_lock_require(file->stage->run->lock);
    vfs_checkpoint(file->stage->writing, reply_store, &reply);
    wait_for(file, &reply);
    file->unsaved_bytes = 0;
    file->saved_ms = run_now_ms();
}

static void advance(struct stage_file *file, uint64_t offset)
{
    file->offset = offset;
    if (is_large(file) &&
        (file->unsaved_bytes >= SAVE_BYTES || run_now_ms() - file->saved_ms >= SAVE_MS))
        save(file);
}

static bool fits(const struct stage_file *file, uint64_t offset, uint64_t size, uint64_t end)
{
    return offset >= file->offset && offset <= end && size <= end - offset;
}

bool stage_file_write(struct stage_file *file, uint64_t offset, struct slice bytes)
{
    struct reply reply = {0};
    if (!fits(file, offset, bytes.size, file->size))
        return false;
    vfs_write(file->stage->writing, offset, bytes, reply_store, &reply);
    wait_for(file, &reply);
    file->unsaved_bytes += bytes.size;
    advance(file, offset + bytes.size);
    return true;
}

static bool is_lost(struct scanned_tree *base, uint32_t entry)
{
    struct entry_list file = entry_list_new(spill_space()), lost = entry_list_new(spill_space());
    entry_list_add(&file, entry);
    lost_select(base, &file, &lost);
    bool has_lost = entry_list_count(&lost) > 0;
    entry_list_free(&file);
    entry_list_free(&lost);
    return has_lost;
}

/* Waits for a call that reads the file's old version. If that version is lost, exits, and makes the
 * next run avoid it. A copy reports a lost chunk like an outage, so only a read can decide. */
static void wait_for_basis(struct stage_file *file, struct scanned_tree *scanned,
                           struct reply *reply)
{
    struct stage *stage = file->stage;
    uint32_t entry = plan_items_get(&stage->plan->items, file->entry).basis;
    if (store_io_wait(&scanned->io, reply) < 0 && scanned->io.state != STORE_IO_DISCONNECTED &&
        is_lost(stage->base, entry)) {
        suspects_add_everything(stage->run);
        run_stop(EXIT_NO, tree_path(&stage->base->tree, entry, stage->run->directory),
                 "lost on the receiver: no node can read this file in the last cut; repeat the "
                 "command, which then does not use that copy");
    }
    scanned_tree_wait(scanned, reply, &stage->plan->tree, file->entry);
}

bool stage_file_keep(struct stage_file *file, uint64_t offset, uint64_t size)
{
    struct scanned_tree *base = file->stage->base;
    uint32_t basis = plan_items_get(&file->stage->plan->items, file->entry).basis;
    struct reply reply = {0};
    struct vfs_extent data;
    if (basis == TREE_NONE ||
        !fits(file, offset, size, min_u64(file->size, tree_get(&base->tree, basis).attr.size)))
        return false;
    if (file->basis == NULL) {
        vfs_open(base->io.vfs, scanned_tree_path(base, basis), reply_store, &reply);
        wait_for_basis(file, base, &reply);
        file->basis = reply.file;
        reply_clear(&reply);
    }
    uint64_t end = offset + size;
    for (int found; (found = file_extent_at(&base->io, file->basis, offset, &reply, &data)) != 0;) {
        if (found < 0)
            wait_for_basis(file, base, &reply); /* which ends the run */
        assert(found > 0);
        if (data.offset >= end)
            break;
        vfs_copy(file->stage->writing, data.offset, file->basis, data.offset,
                 min_u64(end - data.offset, KEEP_STEP), reply_store, &reply);
        wait_for_basis(file, &file->stage->scanned, &reply);
        assert(reply.size > 0);
        offset = data.offset + reply.size;
        reply_clear(&reply);
        advance(file, offset);
    }
    file->offset = end;
    return true;
}

void stage_file_end(struct stage_file *file)
{
    struct stage *stage = file->stage;
    struct arena arena = {0};
    struct vfs_attributes attributes = plan_attributes(stage->plan, file->entry, &arena);
    attributes.set |= VFS_SET_SIZE;
    vfs_close(file->basis);
    struct reply *reply = window_add(&stage->window, &stage->plan->tree, file->entry);
    vfs_commit(stage->writing, &attributes, reply_store, reply);
    stage->writing = NULL;
    arena_free(&arena);
    if (!is_large(file))
        return;
    struct short_name part = staging_part(file->entry);
    struct tree_name name;
    scanned_tree_wait(&stage->scanned, reply, &stage->plan->tree, file->entry);
    struct vfs_path place = stage_place(stage, file->entry, &name);
    vfs_rename(stage->scanned.io.vfs, scanned_tree_child(&stage->scanned, TREE_TOP, part.text),
               place, reply_store, window_add(&stage->window, &stage->plan->tree, file->entry));
}

void stage_file_suspend(struct stage_file *file)
{
    if (is_large(file))
        save(file);
    vfs_close(file->basis);
    vfs_close(file->stage->writing);
    file->stage->writing = NULL;
}
