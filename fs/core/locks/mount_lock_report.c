/* The report "locks"; see mount_lock_report.h. */
#include "fs/core/locks/mount_lock_report.h"

#include "fs/core/locks/locks_priv.h"

#include "base/name_quoting.h"
#include "rules/key.h"
#include "wire/reports.h"

#include <stdlib.h>

enum { PAGE_BYTES = 1 << 20 }; /* a page ends with the file that exceeds this */

struct listed_file {
    char id[OP_TEXT_SIZE + 1];
    const struct file_locks *locked;
};

static void format_id(char ret[OP_TEXT_SIZE + 1], const struct toystore_op *file)
{
    struct op_id id = op_from_public(*file);
    op_text(ret, &id);
}

static void put_lock(struct arena *arena, struct locked_file_info *ret, const struct lock *lock,
                     bool waits)
{
    struct lock_info *info = REPORT_APPEND(arena, &ret->locks);
    info->waits = waits;
    info->flock = lock->flock;
    info->exclusive = lock->exclusive;
    info->first = min_u64(lock->first, INT64_MAX);
    info->last = min_u64(lock->last, INT64_MAX);
    info->pid = lock->pid;
}

/* Lists the directories above `key`, up to the first one that the page already has. */
static void put_directories(struct arena *arena, struct locked_file_info *ret, struct fs *fs,
                            struct slice key, struct map *listed)
{
    char id[OP_TEXT_SIZE + 1];
    for (struct slice prefix = key_parent_of(key); prefix.size > 0 && !map_get(listed, prefix);) {
        struct inode *directory = directory_at(fs, prefix);
        if (directory == NULL)
            break;
        map_put(listed, prefix, directory);
        format_id(id, &directory->seen.file);
        struct lock_directory_info *info = REPORT_APPEND(arena, &ret->directories);
        info->id = report_copy(arena, id);
        info->key = inode_key(directory);
        info->prefix = prefix;
        prefix = key_parent_of(inode_key(directory));
    }
}

static void put_file(struct arena *arena, struct locked_file_info *ret,
                     const struct listed_file *file, struct map *directories)
{
    const struct file_locks *locked = file->locked;
    const struct toystore_op sessions[] = {locked->session, locked->put_session,
                                           locked->placeholder};
    ret->id = file->id;
    ret->key = inode_key(locked->inode);
    put_directories(arena, ret, locked->fs, inode_key(locked->inode), directories);
    for (size_t i = 0; i < ARRAY_COUNT(sessions); i++)
        if (!session_none(&sessions[i]))
            text_list_add(arena, &ret->sessions, "%s",
                          quote_hex(slice_of(sessions[i].session, SESSION_SIZE)));
    for (size_t i = 0; i < locked->held.count; i++)
        put_lock(arena, ret, &locked->held.items[i], false);
    LIST_ITEMS (const struct lock_request, request, &locked->queue, link)
        if (request->type == LOCK_OP_LOCK && !request->interrupted)
            put_lock(arena, ret, &request->lock, true);
}

static int compare_files(const void *left, const void *right)
{
    return strcmp(((const struct listed_file *)left)->id, ((const struct listed_file *)right)->id);
}

void locks_report(struct fs *fs, struct slice from, struct buf *out)
{
    struct arena arena = {0};
    struct locks_report page = {0};
    struct map directories = {0};
    size_t capacity = 1, count = 0, at = 0;
    for (const struct list *link = fs->locks->files.next; link != &fs->locks->files;
         link = link->next)
        capacity++;
    struct listed_file *files = base_alloc(capacity * sizeof *files);
    LIST_ITEMS (struct file_locks, locks, &fs->locks->files, link) {
        files[count].locked = locks;
        format_id(files[count].id, &files[count].locked->file);
        count += slice_compare(slice_str(files[count].id), from) >= 0;
    }
    qsort(files, count, sizeof *files, compare_files);
    for (size_t size = 0; at < count && size < PAGE_BYTES; at++) {
        put_file(&arena, REPORT_APPEND(&arena, &page.files), &files[at], &directories);
        size += REPORT_SIZE(locked_file_info, &page.files.items[at]);
    }
    page.next = at < count ? files[at].id : "";
    REPORT_ENCODE(locks_report, out, &page);
    arena_free(&arena);
    map_free(&directories);
    free(files);
}
