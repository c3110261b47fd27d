/* The report "locks"; see report.h. */
#include "fs/core/locks/report.h"

#include "fs/core/locks/locks_priv.h"

#include "base/json.h"
#include "base/quote.h"
#include "rules/key.h"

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

static void put_lock(struct json *json, const struct lock *lock, bool waits)
{
    json_open(json, NULL, '{');
    json_bool(json, "waits", waits);
    json_bool(json, "flock", lock->flock);
    json_bool(json, "exclusive", lock->exclusive);
    json_u64(json, "first", min_u64(lock->first, INT64_MAX));
    json_u64(json, "last", min_u64(lock->last, INT64_MAX));
    json_u64(json, "pid", lock->pid);
    json_close(json, '}');
}

/* Lists the directories above `key`, up to the first one that the page already has. */
static void put_directories(struct json *json, struct fs *fs, struct slice key, struct map *listed)
{
    char id[OP_TEXT_SIZE + 1];
    json_open(json, "directories", '[');
    for (struct slice prefix = key_parent_of(key); prefix.size > 0 && !map_get(listed, prefix);) {
        struct inode *directory = directory_at(fs, prefix);
        if (directory == NULL)
            break;
        map_put(listed, prefix, directory);
        format_id(id, &directory->seen.file);
        json_open(json, NULL, '{');
        json_text(json, "id", id);
        json_bytes(json, "key", inode_key(directory));
        json_bytes(json, "prefix", prefix);
        json_close(json, '}');
        prefix = key_parent_of(inode_key(directory));
    }
    json_close(json, ']');
}

static void put_file(struct json *json, const struct listed_file *file, struct map *directories)
{
    const struct file_locks *locked = file->locked;
    const struct toystore_op sessions[] = {locked->session, locked->put_session,
                                           locked->placeholder};
    json_open(json, NULL, '{');
    json_text(json, "id", file->id);
    json_bytes(json, "key", inode_key(locked->inode));
    put_directories(json, locked->fs, inode_key(locked->inode), directories);
    json_open(json, "sessions", '[');
    for (size_t i = 0; i < ARRAY_COUNT(sessions); i++)
        if (!session_none(&sessions[i]))
            json_text(json, NULL, quote_hex(slice_of(sessions[i].session, SESSION_SIZE)));
    json_close(json, ']');
    json_open(json, "locks", '[');
    for (size_t i = 0; i < locked->held.count; i++)
        put_lock(json, &locked->held.items[i], false);
    LIST_EACH(link, &locked->queue)
    {
        const struct lock_request *request = container_of(link, struct lock_request, link);
        if (request->type == LOCK_OP_LOCK && !request->interrupted)
            put_lock(json, &request->lock, true);
    }
    json_close(json, ']');
    json_close(json, '}');
}

static int compare_files(const void *left, const void *right)
{
    return strcmp(((const struct listed_file *)left)->id, ((const struct listed_file *)right)->id);
}

void locks_report(struct fs *fs, struct slice from, struct buf *out)
{
    struct json json = {.out = out};
    struct map directories = {0};
    size_t capacity = 1, count = 0, at = 0;
    for (const struct list *link = fs->locks->files.next; link != &fs->locks->files;
         link = link->next)
        capacity++;
    struct listed_file *files = base_alloc(capacity * sizeof *files);
    LIST_EACH(link, &fs->locks->files)
    {
        files[count].locked = container_of(link, struct file_locks, link);
        format_id(files[count].id, &files[count].locked->file);
        count += slice_compare(slice_str(files[count].id), from) >= 0;
    }
    qsort(files, count, sizeof *files, compare_files);
    json_open(&json, NULL, '{');
    json_open(&json, "files", '[');
    while (at < count && out->size < PAGE_BYTES)
        put_file(&json, &files[at++], &directories);
    json_close(&json, ']');
    json_text(&json, "next", at < count ? files[at].id : "");
    json_close(&json, '}');
    map_free(&directories);
    free(files);
}
