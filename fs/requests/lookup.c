/* lookup: from a name to an inode, and the end of the kernel's interest in one.
 *
 * Enters from mount/ops.c; leaves to listing/plus.c and entries/look.c. */
#include "entries/decided.h"
#include "entries/look.h"
#include "listing/conflicts.h"
#include "listing/control.h"
#include "listing/moments.h"
#include "quotas/quotas.h"
#include "requests/requests.h"

#include "base/hash.h"

#include <stdlib.h>

enum { LEAVING_PAUSE_MS = 5, LEAVING_MS = 1000 };

struct lookup {
    struct fs *fs;
    struct slice key;     /* owned */
    struct inode *inode;  /* held, while it follows what was seen */
    struct inode *parent; /* held */
    struct seen seen;     /* of a small file that is known under another name, too */
    uint64_t asked_ns;
    uint32_t thread;   /* that asks */
    bool whole;        /* for an open that is tried again: see open_retry_of */
    bool first_stands; /* see name_found_before */
    bool is_second;    /* that name stands as well */
    unsigned waited;   /* for quotas: first for which there are, then for what is used */
    fs_done_fn *done;
    void *arg;
};

static void lookup_ask(void *arg);

static void lookup_free(struct lookup *lookup)
{
    inode_release(lookup->parent);
    seen_free(&lookup->seen);
    slice_free(lookup->key);
    free(lookup);
}

static void lookup_end(struct lookup *lookup, struct inode *inode, int error)
{
    directory_looked(lookup->fs, lookup->parent->id, lookup->key, inode);
    way_taken(lookup->parent, inode);
    struct open_retry *retry = lookup->whole ? open_retry_of(lookup->fs, lookup->thread) : NULL;
    if (retry && inode)
        retry->node = inode->id;
    else if (retry)
        retry->until_ns = 0;
    if (inode) {
        inode->found_by =
            (struct found_by){lookup->thread, hash64(lookup->key), fs_now_ns(lookup->fs)};
        inode_told(inode);
        struct fs_answer answer = {.node = inode->id};
        inode_tell_since(inode, lookup->asked_ns, &answer.attr);
        lookup->done(lookup->arg, &answer);
        inode_release(inode);
    } else {
        answer_error(error, lookup->done, lookup->arg);
    }
    lookup_free(lookup);
}

/* Nobody can be asked. Told so, the kernel drops the name, and unmounts what is mounted on it or
 * below it. So the way there stays as it was known, like the root. Of a file that is covered nobody
 * sees anything; if it only has the name of one, whoever wants its attributes asks again. */
static void lookup_failed(struct lookup *lookup, int error)
{
    struct fs *fs = lookup->fs;
    struct inode *inode = directory_told_at(fs, lookup->parent->id, lookup->key);
    if (inode == NULL)
        inode = inode_at(fs, lookup->key);
    if (inode == NULL || inode->lookups == 0 || !name_mounted(fs, key_last_of(lookup->key))) {
        lookup_end(lookup, NULL, error);
        return;
    }
    struct fs_answer answer = {.node = inode->id, .unsure = inode->seen.kind != TOYSTORE_DIRECTORY};
    inode_told(inode);
    inode_stat(inode, &answer.attr);
    lookup->done(lookup->arg, &answer);
    lookup_free(lookup);
}

static void lookup_followed(void *arg, int error)
{
    struct lookup *lookup = arg;
    (void)error; /* it shows what it has */
    lookup_end(lookup, lookup->inode, 0);
}

static void lookup_found(struct lookup *lookup, const struct seen *seen)
{
    lookup->inode = inode_for(lookup->fs, lookup->parent->id, lookup->key, seen);
    struct inode *inode = lookup->inode;
    if (lookup->is_second && inode->number == 0) {
        inode->number = ino_of(&seen->op);
        inode->is_second = true;
    } else if (!lookup->is_second &&
               inode->is_second) { /* another mount was renaming it just then */
        inode->number = 0;
        inode->is_second = false;
    }
    inode_follow(lookup->inode, seen, lookup_followed, lookup);
}

/* A small file that this mount knows under another name, which it had still when it was seen. */
static struct inode *known_elsewhere(struct lookup *lookup, const struct seen *seen)
{
    struct inode *inode = inode_of_file(lookup->fs, &seen->file);
    if (inode == NULL || seen->kind != TOYSTORE_FILE || seen->sibling ||
        inode_at(lookup->fs, lookup->key) == inode)
        return NULL;
    bool gone = inode->content ? inode->content->unlinked : inode->gone;
    return gone ? NULL : inode;
}

/* The file has left the name at which its thread has just found it: see name_found_before. */
static void begin_anew(struct lookup *lookup)
{
    struct inode *inode = inode_of_file(lookup->fs, &lookup->seen.file);
    if (inode)
        inode->found_by = (struct found_by){0};
    lookup_end(lookup, NULL, -ESTALE);
}

/* Has another mount renamed it? Then it goes along; else, since a rename that was cut short, the
 * name is a file of its own, with a number of its own, as long as both are known: mv, cp and diff
 * take two names with one number for the same file. */
static void old_name_seen(void *arg, int error, const struct seen *seen)
{
    struct lookup *lookup = arg;
    struct inode *inode = known_elsewhere(lookup, &lookup->seen);
    if (inode_wait_moved(inode, lookup_ask, lookup))
        return;
    bool moved = error == -ENOENT || (error == 0 && !op_equal(&seen->file, &lookup->seen.file));
    if (moved && lookup->first_stands) {
        begin_anew(lookup);
        return;
    }
    if (moved && inode) {
        inode_unname(inode, inode_key(inode));
        inode_name(inode, lookup->key);
        if (inode->content)
            content_rename(inode->content, lookup->key);
    }
    lookup->is_second = error == 0 && !moved;
    lookup_found(lookup, &lookup->seen);
}

/* The request that makes the name comes next, and cannot wait for a number itself. */
static void lookup_absent(void *arg)
{
    struct lookup *lookup = arg;
    if (lookup->waited++ >= 2 ||
        !quotas_wait_to_name(lookup->fs, key_parent_of(lookup->key), lookup_absent, lookup))
        lookup_end(lookup, NULL, -ENOENT);
}

/* Who finds no such name may make it next: not in a directory that another mount has removed. */
static void lookup_parent_seen(void *arg, int error, const struct seen *seen)
{
    struct lookup *lookup = arg;
    if (error == 0)
        inode_heard(lookup->parent, seen);
    lookup->parent->removed = error == -ENOENT || error == -ESTALE;
    lookup_absent(lookup);
}

static void lookup_published(void *arg, int error)
{
    (void)error; /* the file's own handles hear it */
    lookup_ask(arg);
}

/* The store shows that the name is not the file's that was here, or that nobody is at it. Another
 * mount has done that; or the file is about to be made there, or was, since this was asked for. */
static bool is_settled(struct lookup *lookup, struct inode *inode, int error,
                       const struct seen *seen)
{
    struct content *content = inode->content;
    bool unborn = inode_ahead(inode) && !content->base.born;
    if (seen->at_ns <= inode->named_ns) {
        lookup_ask(lookup);
    } else if (unborn && error < 0) {
        inode_hold(inode);
        lookup_end(lookup, inode, 0);
    } else if (unborn) { /* both become one, or this one was replaced */
        content_publish(content, lookup_published, lookup);
    } else {
        inode_unname(inode, lookup->key);
        return true;
    }
    return false;
}

/* ---- Before a rename the kernel looks both names up; if they are one file, it says 0 and asks
 * nobody. So of two mounts that make the same rename both would win. When the first name is gone by
 * now, ESTALE has the kernel begin anew. ---- */

/* The name at which this thread has just found the file that a rename has brought here. */
static const struct name *name_found_before(const struct lookup *lookup, const struct seen *seen)
{
    const struct inode *inode = inode_of_file(lookup->fs, &seen->file);
    struct came came;
    if (inode == NULL || lookup->whole || lookup->first_stands || lookup->fs->config.exports ||
        inode->found_by.thread != lookup->thread || inode->found_by.key == hash64(lookup->key) ||
        lookup->asked_ns > inode->found_by.at_ns + FRESH_MS * 1000000ull ||
        !moves_came(blob_slice(seen->extra), &came) || !came.replaces)
        return NULL;
    LIST_EACH(link, &inode->names)
    {
        const struct name *name = container_of(link, struct name, link);
        if (hash64(name->key) == inode->found_by.key)
            return name;
    }
    return NULL;
}

static void first_name_seen(void *arg, int error, const struct seen *seen)
{
    struct lookup *lookup = arg;
    struct fs *fs = lookup->fs;
    struct came came;
    if (error == -ENOENT || (error == 0 && !op_equal(&seen->file, &lookup->seen.file))) {
        begin_anew(lookup);
        return;
    }
    /* A small file is two of them meanwhile. A rename that was cut short never ends. */
    bool leaving = error == 0 && seen->kind == TOYSTORE_REFERENCE &&
                   moves_came(blob_slice(lookup->seen.extra), &came) &&
                   op_equal(&came.copy_of, &seen->op);
    if (leaving && fs_now_ns(fs) - lookup->asked_ns < LEAVING_MS * 1000000ull) {
        fs->face.after(fs->face.arg, LEAVING_PAUSE_MS, lookup_ask, lookup);
        return;
    }
    lookup->first_stands = true;
    lookup_ask(lookup);
}

static void lookup_looked(void *arg, int error, const struct seen *seen)
{
    struct lookup *lookup = arg;
    struct fs *fs = lookup->fs;
    struct inode *inode = inode_at(fs, lookup->key);
    bool asked = error == 0 || error == -ENOENT;
    bool stands = inode && error == 0 && inode_is(inode, seen);
    if (inode && inode_ahead(inode) && (stands || !asked)) { /* what is here is newer, */
        if (stands && seen->links > 0)
            inode->seen.links = seen->links; /* but for names that others give and take */
        inode_hold(inode);
        lookup_end(lookup, inode, 0);
        return;
    }
    const struct inode *found = error == 0 ? inode_of_file(fs, &seen->file) : NULL;
    if (asked && !stands &&
        (inode_wait_moved(inode, lookup_ask, lookup) ||
         inode_wait_moved(found, lookup_ask, lookup)))
        return;
    if (inode && asked && !stands && !is_settled(lookup, inode, error, seen))
        return;
    if (!asked) {
        lookup_failed(lookup, error);
        return;
    }
    if (error < 0) {
        if (lookup->parent != fs->root && !inode_fresh(lookup->parent))
            inode_glance(lookup->parent, 0, lookup_parent_seen, lookup);
        else
            lookup_absent(lookup);
        return;
    }
    const struct name *first = name_found_before(lookup, seen);
    if (first) {
        seen_take(&lookup->seen, seen);
        glance(fs, first->key, 0, first_name_seen, lookup);
        return;
    }
    const struct inode *known = known_elsewhere(lookup, seen);
    if (known) {
        seen_take(&lookup->seen, seen);
        glance(fs, inode_key(known), 0, old_name_seen, lookup);
        return;
    }
    lookup_found(lookup, seen);
}

static void lookup_ask(void *arg)
{
    struct lookup *lookup = arg;
    if (lookup->whole)
        look(lookup->fs, lookup->key, lookup_looked, lookup);
    else
        glance(lookup->fs, lookup->key, 0, lookup_looked, lookup);
}

/* ---- A directory was renamed here a moment ago, and both names still have their marks: the kernel
 * is told what it knows already. ---- */

static const struct decided *decided_as_known(const struct lookup *lookup)
{
    const struct decided *decided = decided_at(lookup->fs, lookup->key);
    const struct inode *inode = inode_at(lookup->fs, lookup->key);
    if (decided == NULL || inode != directory_told_at(lookup->fs, lookup->parent->id, lookup->key))
        return NULL;
    bool known = inode ? op_equal(&inode->seen.file, &decided->comes->attributes.file)
                       : decided->comes->kind == TOYSTORE_TOMBSTONE;
    return known ? decided : NULL;
}

static void lookup_decided(void *arg, bool stands)
{
    struct lookup *lookup = arg;
    struct inode *inode = inode_at(lookup->fs, lookup->key);
    const struct decided *decided = stands ? decided_as_known(lookup) : NULL;
    if (decided == NULL) {
        lookup_ask(lookup);
    } else if (inode) {
        decided_seen(decided, &lookup->seen);
        inode_saw(inode, &lookup->seen);
        inode_hold(inode);
        lookup_end(lookup, inode, 0);
    } else {
        lookup_absent(lookup);
    }
}

void fs_lookup(struct fs *fs, uint64_t parent_id, const char *name, struct fs_caller caller,
               fs_done_fn *done, void *arg)
{
    struct inode *parent = inode_get(fs, parent_id);
    if (parent == NULL) {
        answer_error(-ESTALE, done, arg);
        return;
    }
    struct inode *control = control_lookup(fs, parent, name);
    if (control) {
        answer_entry(control, done, arg);
        inode_release(control);
        return;
    }
    if (parent->control == CONTROL_AT) {
        moments_lookup(parent, name, done, arg);
        return;
    }
    if (parent->control == CONTROL_CONFLICTS) {
        conflicts_lookup(fs, parent, name, done, arg);
        return;
    }
    struct slice key;
    int error = parent->control ? -ENOENT : name_join(inode_prefix(parent), slice_str(name), &key);
    if (error < 0) {
        answer_error(error, done, arg);
        return;
    }
    struct lookup *lookup = base_alloc(sizeof *lookup);
    *lookup = (struct lookup){.fs = fs, .key = key, .parent = parent, .done = done, .arg = arg};
    inode_hold(parent);
    struct inode *inode = inode_at(fs, key);
    if (inode)
        way_ahead(inode);
    lookup->asked_ns = fs_now_ns(fs);
    lookup->thread = caller.pid;
    lookup->whole = open_retry_of(fs, caller.pid) != NULL;
    inode = lookup->whole ? NULL : dirs_lookup(parent, key, caller.pid);
    const struct decided *decided = decided_as_known(lookup);
    if (inode)
        lookup_end(lookup, inode, 0);
    else if (decided)
        decided_stands(fs, decided, lookup_decided, lookup);
    else
        lookup_ask(lookup);
}

void fs_forget(struct fs *fs, uint64_t id, uint64_t count)
{
    struct inode *inode = inode_get(fs, id);
    if (inode == NULL || inode == fs->root)
        return;
    inode->lookups -= min_u64(count, inode->lookups);
    inode_hold(inode);
    inode_release(inode);
}
