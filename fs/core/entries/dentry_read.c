/* dentry_read: reads a directory entry. An entry that refers to a file record takes a second read,
 * and both are returned as one result. A missing name that has the form of a sibling's name returns
 * that sibling (a conflicting version). */
#include "fs/core/entries/dentry_read.h"
#include "fs/core/chunks/hard_link_overflow.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/xattr_list.h"

#include "base/hash.h"
#include "wire/file_pieces.h"

#include <stdlib.h>

enum { LOOK_TRIES = 3 };

struct looking {
    struct fs *fs;
    dentry_read_done_fn *done;
    void *arg;
    struct blob *key;
    struct seen seen;
    unsigned tries;
    /* true if the key has no entry of its own, and names a sibling (conflicting version) */
    bool sibling;
    bool recorded;     /* true if the file record was found */
    bool lacks_record; /* true if a quorum has no file record for the entry */
    bool glance;       /* true if the caller needs only the attributes */
    bool whole;        /* true if the entry's value must be read too */
    bool replaces; /* true if the caller will replace the entry, and so tolerates a corrupt value */
    unsigned deadline_ms; /* request timeout; 0: the default */
};

void seen_free(struct seen *seen)
{
    blob_unref(&seen->value);
    blob_unref(&seen->extra);
    blob_unref(&seen->equal);
    *seen = (struct seen){0};
}

void seen_hold(const struct seen *seen)
{
    blob_ref(seen->value);
    blob_ref(seen->extra);
    blob_ref(seen->equal);
}

/* What the extents show. Those in pages are not here; where the record does not say it either, the
 * file is taken to have no holes. */
static uint64_t stored_in(const struct file_pieces *pieces, uint64_t size)
{
    if (pieces->stored || pieces->page_count > 0)
        return pieces->stored ? pieces->stored : size;
    struct slice rows = pieces->extents;
    struct file_extent extent;
    uint64_t stored = 0;
    while (rows.size > 0 && file_extent_take(&rows, pieces->patches.size, &extent) == 0)
        stored += extent.size;
    return stored;
}

void seen_take_record(struct seen *seen, const struct toystore_version *version)
{
    uint32_t type = seen->attributes.mode & (uint32_t)S_IFMT;
    struct file_pieces pieces;
    seen->record_op = version->op;
    seen->attributes = version->attributes;
    seen->attributes.mode = type | (version->attributes.mode & ~(uint32_t)S_IFMT);
    blob_unref(&seen->value);
    seen->value = blob_copy(slice_from(version->value));
    if (file_pieces_open(blob_slice(seen->value), &pieces) == 0)
        seen->stored = stored_in(&pieces, seen->attributes.size);
}

void seen_take(struct seen *to, const struct seen *from)
{
    struct seen old = *to;
    *to = *from;
    seen_hold(to);
    seen_free(&old);
}

static void look_end(struct looking *looking, int error)
{
    looking->done(looking->arg, error, &looking->seen);
    seen_free(&looking->seen);
    blob_unref(&looking->key);
    free(looking);
}

static void ask_name(struct looking *looking);

static void look_links_counted(void *arg, int error, unsigned count)
{
    struct looking *looking = arg;
    looking->seen.links = error == 0 ? count : 1; /* the file is there, whoever cannot be asked */
    look_end(looking, 0);
}

/* A name whose file record is lost can still be listed, removed and replaced. It shows what it knew
 * of the file when it was put. */
static void look_end_unreadable(struct looking *looking)
{
    looking->seen.brief = looking->glance || looking->replaces;
    look_end(looking, looking->seen.brief ? 0 : -EIO);
}

/* The name stands, and its file record does not: it was deleted with the file's other names, before
 * anybody was told of this one; or it is lost. */
static void orphan_known(void *arg, int error)
{
    struct looking *looking = arg;
    if (error == -EIO && looking->lacks_record)
        look_end_unreadable(looking);
    else
        look_end(looking, error == -EAGAIN ? -EIO : error);
}

static void no_record(struct looking *looking)
{
    const struct seen *seen = &looking->seen;
    if (seen->sibling)
        orphan_known(looking, -EIO);
    else
        links_orphan(looking->fs, &seen->file, blob_slice(looking->key), &seen->op, orphan_known,
                     looking);
}

static void listed_again(void *arg, int error, const struct links_record *record)
{
    struct looking *looking = arg;
    (void)error;
    seen_take_links(&looking->seen, record);
    link_buckets_recount(looking->fs, &looking->seen);
    links_count(looking->fs, &looking->seen.file, blob_slice(looking->seen.value),
                look_links_counted, looking);
}

static void look_listed(void *arg, bool listed);

static void look_got_record(void *arg, const struct toystore_result *result)
{
    struct looking *looking = arg;
    struct seen *seen = &looking->seen;
    bool none = result->status == TOYSTORE_NOT_FOUND;
    if (result->status == TOYSTORE_IO && (looking->glance || looking->replaces)) {
        look_end_unreadable(looking);
        return;
    }
    if (!none && (result->status != TOYSTORE_OK || result->version_count == 0)) {
        look_end(looking, result->status == TOYSTORE_OK ? -EIO : error_of(result));
        return;
    }
    looking->recorded = !none;
    looking->lacks_record = none && !result->sloppy;
    if (!none)
        seen_take_record(seen, &result->versions[0]);
    if (none || seen->sibling)
        look_listed(looking, !none);
    else
        link_buckets_check_name(looking->fs, seen, blob_slice(looking->key), look_listed, looking);
}

static void look_listed(void *arg, bool listed)
{
    struct looking *looking = arg;
    const struct seen *seen = &looking->seen;
    bool none = !looking->recorded;
    /* A name that is being removed, or was put a moment ago: what it says now decides. */
    if (!listed && ++looking->tries < LOOK_TRIES)
        ask_name(looking);
    else if (none)
        no_record(looking);
    else if (!listed) /* since a power loss: it would be forgotten when the others go */
        links_confirm(looking->fs, seen, blob_slice(looking->key), listed_again, looking);
    else
        listed_again(looking, 0, NULL);
}

static struct slice directory_acl(const struct toystore_version *version)
{
    return acl_access_in(xattr_of_extra(slice_from(version->extra)));
}

/* Merges the siblings of a directory into `shown`, which gets the latest of each time, and the
 * owner, mode and access ACL of the sibling that changed last. With another ACL, or none, the mask
 * in that mode would give the group too much. */
static void merge_directories(struct toystore_version *shown, const struct toystore_result *result)
{
    struct toystore_attributes *merged = &shown->attributes;
    for (size_t i = 1; i < result->version_count; i++) {
        const struct toystore_attributes *other = &result->versions[i].attributes;
        if (result->versions[i].kind != TOYSTORE_DIRECTORY)
            continue;
        if (other->ctime_ns > merged->ctime_ns) {
            merged->mode = other->mode;
            merged->uid = other->uid;
            merged->gid = other->gid;
            merged->ctime_ns = other->ctime_ns;
            if (!slice_equal(directory_acl(shown), directory_acl(&result->versions[i])))
                shown->extra = result->versions[i].extra;
        }
        if (other->mtime_ns > merged->mtime_ns)
            merged->mtime_ns = other->mtime_ns;
        if (other->atime_ns > merged->atime_ns)
            merged->atime_ns = other->atime_ns;
    }
}

static void take_version(struct looking *looking, const struct toystore_version *version)
{
    struct seen *seen = &looking->seen;
    seen->kind = version->kind;
    seen->key = hash64(blob_slice(looking->key));
    seen->op = version->op;
    seen->attributes = version->attributes;
    seen->file = op_none(&version->attributes.file) ? version->op : version->attributes.file;
    seen->extra = blob_copy(slice_from(version->extra));
    if (version->kind != TOYSTORE_REFERENCE) {
        seen->value = seen->brief ? NULL : blob_copy(slice_from(version->value));
        if (!seen->brief && (version->kind == TOYSTORE_FILE || version->kind == TOYSTORE_SYMLINK))
            seen->attributes.size = version->value.size;
        look_end(looking, 0);
        return;
    }
    links_get(looking->fs, &seen->file, 0, look_got_record, looking);
}

/* What stands at the name of which the key names a sibling. */
static void got_base(void *arg, const struct toystore_result *result)
{
    struct looking *looking = arg;
    struct slice base, tag;
    sibling_key(blob_slice(looking->key), &base, &tag);
    bool there = result->status == TOYSTORE_OK;
    size_t at = there ? sibling_find(result, tag) : 0;
    if (!there && result->status != TOYSTORE_NOT_FOUND) {
        look_end(looking, error_of(result));
    } else if (!there || at == result->version_count ||
               result->versions[at].kind == TOYSTORE_DIRECTORY) {
        look_end(looking, -ENOENT);
    } else {
        looking->seen.sibling = true;
        take_version(looking, &result->versions[at]);
    }
}

static bool ask_base(struct looking *looking)
{
    struct slice base, tag;
    if (!sibling_key(blob_slice(looking->key), &base, &tag))
        return false;
    looking->sibling = true;
    fs_get(looking->fs, base, 0, got_base, looking);
    return true;
}

static void look_settled(void *arg, int error)
{
    if (error < 0)
        look_end(arg, error);
    else
        ask_name(arg);
}

/* A rename is under way there; or its entries stand elsewhere, which only its value says. */
static bool directory_differs(struct looking *looking, const struct toystore_version *shown)
{
    if (shown->attributes.flags & TOYSTORE_FLAG_MOVING) {
        rename_intent_wait(looking->fs, blob_slice(looking->key), look_settled, looking);
        return true;
    }
    bool unsaid = (shown->attributes.flags & TOYSTORE_FLAG_PREFIX) && shown->value.size == 0;
    if (!unsaid || looking->whole)
        return false;
    looking->whole = true;
    ask_name(looking);
    return true;
}

static void look_got_name(void *arg, const struct toystore_result *result)
{
    struct looking *looking = arg;
    struct seen *seen = &looking->seen;
    bool asked = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    bool nothing = result->version_count == 0 || /* a tombstone may come with NOT_FOUND */
                   result->versions[0].kind == TOYSTORE_TOMBSTONE;
    if (looking->whole && looking->replaces && result->status == TOYSTORE_IO) {
        looking->whole = looking->replaces = false;
        looking->glance = true;
        ask_name(looking);
        return;
    }
    if (!asked) {
        look_end(looking, error_of(result));
        return;
    }
    if (nothing && ask_base(looking))
        return;
    if (nothing) {
        if (result->version_count > 0) {
            seen->op = result->versions[0].op;
            seen->extra = blob_copy(slice_from(result->versions[0].extra));
        }
        look_end(looking, -ENOENT);
        return;
    }
    seen->sloppy = result->sloppy;
    seen->equal = siblings_equal(result);
    for (size_t i = 1; i < result->version_count; i++)
        seen->conflict = seen->conflict || sibling_differs(result, i);
    struct toystore_version shown = result->versions[0];
    if (result->more && !looking->glance) { /* it has a value, which is wanted */
        looking->whole = true;
        ask_name(looking);
        return;
    }
    seen->brief = result->more;
    if (shown.kind == TOYSTORE_DIRECTORY && directory_differs(looking, &shown))
        return;
    if (shown.kind == TOYSTORE_DIRECTORY)
        merge_directories(&shown, result);
    take_version(looking, &shown);
}

static void ask_name(struct looking *looking)
{
    struct fs *fs = looking->fs;
    uint64_t at_ns = looking->seen.at_ns;
    seen_free(&looking->seen);
    looking->seen.at_ns = at_ns ? at_ns : fs_now_ns(fs);
    if (looking->sibling && ask_base(looking))
        return;
    struct toystore_request request = {.type = looking->whole ? TOYSTORE_GET : TOYSTORE_STAT,
                                       .key = bytes_of(blob_slice(looking->key)),
                                       .deadline_ms = looking->deadline_ms};
    fs_submit(fs, &request, look_got_name, looking);
}

static struct looking *looking_new(struct fs *fs, struct slice key, dentry_read_done_fn *done,
                                   void *arg)
{
    struct looking *looking = base_alloc(sizeof *looking);
    *looking = (struct looking){.fs = fs, .done = done, .arg = arg, .key = blob_copy(key)};
    looking->sibling = conflicts_key(key);
    return looking;
}

void dentry_read(struct fs *fs, struct slice key, dentry_read_done_fn *done, void *arg)
{
    ask_name(looking_new(fs, key, done, arg));
}

void dentry_read_to_replace(struct fs *fs, struct slice key, dentry_read_done_fn *done, void *arg)
{
    struct looking *looking = looking_new(fs, key, done, arg);
    looking->replaces = true;
    ask_name(looking);
}

void dentry_stat(struct fs *fs, struct slice key, unsigned deadline_ms, dentry_read_done_fn *done,
                 void *arg)
{
    struct looking *looking = looking_new(fs, key, done, arg);
    looking->glance = true;
    looking->deadline_ms = deadline_ms;
    ask_name(looking);
}
