/* unsynced_entries: the names that this mount put recently, which an fsync of their directory must
 * sync. Storage nodes sync their write-ahead logs, which hold all names, every second, so older
 * names are already durable. The list is bounded: by the time it overflows, its oldest names have
 * been synced. The sync names each put, so it fails if a power cut has taken one back. */
#include "fs/core/chunks/firm.h"
#include "fs/core/inodes/inode_mount_handover.h"

enum { UNSYNCED_MS = 30000, UNSYNCED_MAX = 65536 };

struct unsynced {
    struct list link;
    uint64_t at_ns;
    struct slice key; /* key of the directory entry; its bytes follow the struct */
    /* op id of the entry's put; zero if it is not known, as after a handover */
    struct toystore_op put;
};

static void unsynced_forget(struct fs *fs, struct unsynced *unsynced)
{
    list_remove(&unsynced->link);
    slab_release(&fs->inodes->unsynced_slab, unsynced, sizeof *unsynced + unsynced->key.size);
    fs->inodes->unsynced_count--;
}

static void append(struct fs *fs, struct slice key, uint64_t at_ns)
{
    struct unsynced *unsynced = slab_alloc(&fs->inodes->unsynced_slab, sizeof *unsynced + key.size);
    if (key.size > 0)
        memcpy(unsynced + 1, key.data, key.size);
    *unsynced = (struct unsynced){
        .at_ns = at_ns, .key = slice_of(unsynced + 1, key.size), .put = last_put_take(fs, key)};
    list_push_back(&fs->inodes->unsynced, &unsynced->link);
    fs->inodes->unsynced_count++;
}

void unsynced_note(struct fs *fs, struct slice key)
{
    uint64_t now_ns = fs_now_ns(fs);
    LIST_ITEMS (struct unsynced, oldest, &fs->inodes->unsynced, link) {
        if (fs->inodes->unsynced_count < UNSYNCED_MAX &&
            now_ns - oldest->at_ns <= (uint64_t)UNSYNCED_MS * 1000000)
            break;
        unsynced_forget(fs, oldest);
    }
    append(fs, key, now_ns);
}

void unsynced_state(struct state_io *io, struct fs *fs)
{
    size_t count = state_count(io, fs->inodes->unsynced_count);
    LIST_ITEMS (const struct unsynced, unsynced, &fs->inodes->unsynced, link) {
        state_bytes(io, unsynced->key);
        state_number(io, unsynced->at_ns);
    }
    for (; state_is_read(io) && count > 0 && !io->has_failed; count--) {
        struct slice key = state_bytes(io, slice_of(NULL, 0));
        append(fs, key, state_number(io, 0));
    }
}

void unsynced_free(struct fs *fs)
{
    LIST_EACH(link, &fs->inodes->unsynced)
    unsynced_forget(fs, container_of(link, struct unsynced, link));
}

void unsynced_add(struct fs *fs, struct slice directory, struct firm *sync_set)
{
    LIST_ITEMS (const struct unsynced, unsynced, &fs->inodes->unsynced, link)
        if (slice_equal(key_parent_of(unsynced->key), directory))
            firm_name(sync_set, unsynced->key, unsynced->put);
}

void unsynced_lost(struct fs *fs, struct slice key)
{
    LIST_ITEMS (struct unsynced, unsynced, &fs->inodes->unsynced, link)
        if (slice_equal(unsynced->key, key))
            unsynced->put = (struct toystore_op){0};
}

void unsynced_synced(struct fs *fs, struct slice directory, uint64_t asked_ns)
{
    LIST_ITEMS (struct unsynced, unsynced, &fs->inodes->unsynced, link) {
        if (unsynced->at_ns >= asked_ns)
            break;
        if (slice_equal(key_parent_of(unsynced->key), directory))
            unsynced_forget(fs, unsynced);
    }
}
