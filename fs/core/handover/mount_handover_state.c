/* mount_handover_state: the inodes and handles of a file system in the state of a handover; see
 * mount_handover.h. Each function here both writes and reads (store/mount_handover_encoding.h).
 *
 * Two inodes can have the same key, prefix, dentry or FILEID, and only one of them is in the index.
 * That choice is passed too. A restored inode counts as expired. */
#include "fs/core/handover/mount_handover.h"

#include "fs/core/chunks/reclaim.h"
#include "fs/core/content/open_file_mount_handover.h"
#include "fs/core/inodes/inode_mount_handover.h"
#include "fs/core/listing/readdir.h"
#include "fs/core/locks/locks_during_mount_handover.h"

#include "base/object_pool_process_handover.h"

#include <stdlib.h>

/* ---- inodes ---- */

static void index_state(struct state_io *io, struct map *index, struct slice key,
                        struct inode *inode)
{
    bool is_indexed = !state_is_read(io) && map_get(index, key) == inode;
    if (state_number(io, is_indexed) != 0 && state_is_read(io))
        map_put(index, key, inode);
}

static void seen_state(struct state_io *io, struct seen *seen)
{
    struct state_group group = state_begin(io);
    STATE_FIELD(io, seen->listed);
    STATE_FIELD(io, seen->brief);
    STATE_FIELD(io, seen->kind);
    STATE_FIELD(io, seen->key);
    state_op(io, &seen->op);
    state_op(io, &seen->record_op);
    state_op(io, &seen->file);
    state_attributes(io, &seen->attributes);
    STATE_FIELD(io, seen->links);
    STATE_FIELD(io, seen->stored);
    state_blob(io, &seen->extra);
    state_blob(io, &seen->equal);
    STATE_FIELD(io, seen->conflict);
    STATE_FIELD(io, seen->sibling);
    state_end(io, group);
}

static void names_state(struct state_io *io, struct inode *inode)
{
    size_t count = 0;
    LIST_EACH(link, &inode->names)
    count++;
    struct list *link = inode->names.next;
    for (count = state_count(io, count); count > 0; count--, link = link->next) {
        if (state_is_read(io)) {
            struct slice key = state_bytes(io, slice_of(NULL, 0));
            if (!state_require(io, key.size > 0 && inode != inode->fs->root))
                return;
            struct name *name = base_alloc(sizeof *name);
            name->key = slice_of(base_string(key), key.size);
            link = &name->link;
            list_push_back(&inode->names, link);
        } else {
            state_bytes(io, container_of(link, struct name, link)->key);
        }
        index_state(io, &inode->fs->inodes->by_key, container_of(link, struct name, link)->key,
                    inode);
    }
}

static void directory_state(struct state_io *io, struct inode *inode)
{
    struct inodes *inodes = inode->fs->inodes;
    if (state_number(io, inode->prefix.data != NULL) != 0) {
        struct slice prefix = state_bytes(io, inode->prefix);
        if (state_is_read(io) && state_require(io, inode != inode->fs->root))
            inode->prefix = slice_of(base_string(prefix), prefix.size);
        index_state(io, &inodes->by_prefix, inode->prefix, inode);
    }
    STATE_FIELD(io, inode->told_at.parent);
    STATE_FIELD(io, inode->told_at.key);
    index_state(io, &inodes->by_place, slice_of(&inode->told_at, sizeof inode->told_at), inode);
    STATE_FIELD(io, inode->shown);
    STATE_FIELD(io, inode->times_set_ns);
}

/* Writes or reads an inode's open file. Reading takes a reference; see release_restored(). */
static void open_file_state(struct state_io *io, struct inode *inode)
{
    if (state_number(io, inode->content != NULL) == 0 ||
        !state_require(io, inode != inode->fs->root))
        return;
    if (state_is_read(io)) {
        inode_hold(inode);
        inode->content =
            content_new(inode->fs, inode, &inode->pin, inode_key(inode), &inode->seen.file);
    }
    content_state(io, inode->content);
    page_diff_state(io, inode);
}

static void inode_state(struct state_io *io, struct inode *inode)
{
    struct inodes *inodes = inode->fs->inodes;
    struct state_group group = state_begin(io);
    STATE_FIELD(io, inode->generation);
    STATE_FIELD(io, inode->noted);
    STATE_FIELD(io, inode->lookups);
    STATE_FIELD(io, inode->number);
    STATE_FIELD(io, inode->is_second);
    STATE_FIELD(io, inode->named_ns);
    STATE_FIELD(io, inode->put_ns);
    STATE_FIELD(io, inode->gone);
    STATE_FIELD(io, inode->removed);
    STATE_FIELD(io, inode->told);
    STATE_FIELD(io, inode->watched);
    STATE_FIELD(io, inode->pages);
    STATE_FIELD(io, inode->control);
    STATE_FIELD(io, inode->moment_us);
    STATE_FIELD(io, inode->has_mutexes);
    state_require(io, inode->control <= CONTROL_SNAPSHOT);
    seen_state(io, &inode->seen);
    index_state(io, &inodes->by_file, slice_of(&inode->seen.file, sizeof inode->seen.file), inode);
    names_state(io, inode);
    directory_state(io, inode);
    if (state_number(io, list_linked(&inode->known)) != 0 && state_is_read(io) &&
        state_require(io, inode != inode->fs->root)) {
        list_push_back(&inodes->known, &inode->known);
        inodes->known_count++;
    }
    open_file_state(io, inode);
    locks_state(io, inode);
    state_end(io, group);
}

/* Writes or reads the generations of a pool's slots. Reading calls pool_restore_begin(). */
static void slots_state(struct state_io *io, struct pool *pool)
{
    size_t capacity = state_count(io, pool->generation_count);
    uint32_t *generations = base_alloc((capacity + 1) * sizeof *generations);
    for (size_t i = 0; i < capacity; i++)
        generations[i] = (uint32_t)state_number(io, state_is_read(io) ? 0 : pool->generations[i]);
    if (state_is_read(io))
        state_require(io, pool_restore_begin(pool, generations, capacity));
    free(generations);
}

/* Writes first the inodes that can be evicted, in their order, and then the others. */
static void write_inodes(struct state_io *io, struct fs *fs)
{
    struct inode *inode;
    state_count(io, fs->inodes->all.count - (fs->locks->turn != NULL));
    LIST_EACH(link, &fs->inodes->known)
    {
        inode = container_of(link, struct inode, known);
        state_number(io, inode->slot);
        state_number(io, inode->id);
        inode_state(io, inode);
    }
    POOL_EACH(inode, &fs->inodes->all)
    {
        if (inode == fs->locks->turn || list_linked(&inode->known))
            continue;
        state_number(io, inode->slot);
        state_number(io, inode->id);
        inode_state(io, inode);
    }
}

static void read_inodes(struct state_io *io, struct fs *fs)
{
    struct inodes *inodes = fs->inodes;
    for (size_t count = state_count(io, 0); count > 0; count--) {
        uint64_t slot = state_number(io, 0), id = state_number(io, 0);
        bool is_valid = node_lasts(id) ? inode_get(fs, id) == NULL : id == slot;
        struct inode *inode = is_valid ? pool_restore_object(&inodes->all, slot) : NULL;
        if (inode == NULL) {
            state_require(io, false);
            break;
        }
        *inode = (struct inode){.fs = fs, .id = id, .slot = slot};
        list_init(&inode->names);
        if (node_lasts(id))
            map_put(&inodes->by_node, slice_of(&inode->id, sizeof inode->id), inode);
        inode_state(io, inode);
    }
    pool_restore_end(&inodes->all);
}

/* ---- handles ---- */

/* Writes or reads a directory handle, without its entries. The new worker lists them again, from
 * the cookie that the kernel sends. */
static void open_directory_state(struct state_io *io, struct handle *handle)
{
    if (state_number(io, handle->dir != NULL) == 0)
        return;
    if (handle->dir == NULL) {
        handle->dir = base_alloc(sizeof *handle->dir);
        *handle->dir = (struct dir){.handle = handle->id, .inode = handle->inode};
        list_push_back(&handle->inode->fs->dirs, &handle->dir->link);
    }
    STATE_FIELD(io, handle->dir->pid);
    STATE_FIELD(io, handle->dir->looked);
}

static void handle_state(struct state_io *io, struct handle *handle)
{
    struct inode *inode = handle->inode;
    struct state_group group = state_begin(io);
    STATE_FIELD(io, handle->flags);
    STATE_FIELD(io, handle->redirection);
    STATE_FIELD(io, handle->written);
    STATE_FIELD(io, handle->flushed);
    STATE_FIELD(io, handle->made);
    STATE_FIELD(io, handle->truncates);
    STATE_FIELD(io, handle->direct);
    STATE_FIELD(io, handle->unconfirmed);
    STATE_FIELD(io, handle->reading);
    STATE_FIELD(io, handle->lock_lost);
    STATE_FIELD(io, handle->pid);
    STATE_FIELD(io, handle->process);
    STATE_FIELD(io, handle->traced);
    STATE_FIELD(io, handle->truncated);
    STATE_FIELD(io, handle->failures_told);
    STATE_FIELD(io, handle->owed);
    STATE_FIELD(io, handle->read_next);
    state_text(io, &handle->text);
    open_directory_state(io, handle);
    bool has_content = state_number(io, handle->content != NULL) != 0;
    STATE_FIELD(io, handle->writer);
    STATE_FIELD(io, handle->signs.program);
    STATE_FIELD(io, handle->signs.only_inheritors);
    STATE_FIELD(io, handle->signs.is_assumed);
    STATE_FIELD(io, handle->signs.start);
    STATE_FIELD(io, handle->signs.end);
    STATE_FIELD(io, handle->has_deferred);
    state_end(io, group);
    if (!state_is_read(io))
        return;
    inode->report_opens += inode->control == CONTROL_REPORT && handle->text != NULL;
    if (has_content && state_require(io, inode->content != NULL && inode->content->loaded)) {
        handle->content = content_ref(inode->content);
        content_count_handles(handle->content, handle_writable(handle), handle->reading);
        handle_count_paged(handle, 1);
        inode->kernel.size = handle->content->view.attributes.size;
    }
}

static void write_handles(struct state_io *io, struct fs *fs)
{
    struct handle *handle;
    state_count(io, fs->inodes->handles.count);
    POOL_EACH(handle, &fs->inodes->handles)
    {
        state_number(io, handle->id);
        state_number(io, handle->inode->id);
        handle_state(io, handle);
    }
}

static void read_handles(struct state_io *io, struct fs *fs)
{
    for (size_t count = state_count(io, 0); count > 0; count--) {
        uint64_t id = state_number(io, 0);
        struct inode *inode = inode_get(fs, state_number(io, 0));
        struct handle *handle = inode ? pool_restore_object(&fs->inodes->handles, id) : NULL;
        if (handle == NULL) {
            state_require(io, false);
            break;
        }
        *handle = (struct handle){.id = id, .inode = inode};
        inode_hold(inode);
        handle_state(io, handle);
    }
    pool_restore_end(&fs->inodes->handles);
}

/* ---- the whole ---- */

/* Drops the initial reference to each restored open file, now that its handles have their own. */
static void release_restored(struct fs *fs)
{
    LIST_EACH(link, &fs->contents->all)
    content_unref(container_of(link, struct content, link));
}

void fs_handover_release_unused(struct fs *fs)
{
    struct inode *inode;
    POOL_EACH(inode, &fs->inodes->all)
    {
        inode_hold(inode);
        inode_release(inode);
    }
}

void fs_handover_state(struct state_io *io, struct fs *fs)
{
    struct state_group group = state_begin(io);
    reclaim_hold(fs, true);
    slots_state(io, &fs->inodes->all);
    (state_is_read(io) ? read_inodes : write_inodes)(io, fs);
    inode_state(io, fs->root);
    slots_state(io, &fs->inodes->handles);
    (state_is_read(io) ? read_handles : write_handles)(io, fs);
    reclaim_state(io, fs);
    unsynced_state(io, fs);
    dir_times_state(io, fs);
    announcer_state(io, fs->face.announcer);
    state_end(io, group);
    if (state_is_read(io))
        release_restored(fs);
}
