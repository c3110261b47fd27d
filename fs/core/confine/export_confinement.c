/* export_confinement: see export_confinement.h. A check tries one name of its file after the other:
 * it reads the entry, and walks up from the entry's directory (confine/ancestor_walk.c). */
#include "fs/core/confine/export_confinement_priv.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/identity/find_by_id.h"

#include "base/hash.h"

#include <stdlib.h>

struct admission {
    uint8_t state;
    struct fs *fs;
    struct confinement *confinement;
    /* reference to the inode being checked; NULL until the file handle is resolved */
    struct inode *inode;
    struct list untried; /* struct name: keys of entries, and of records that list more names */
    struct slice key;    /* the key that is being tried; owned */
    uint64_t read_ns;    /* when the entry at `key` was requested */
    unsigned moves;
    bool lacks_directory; /* true if a walk has ended at a directory whose name is unknown */
    bool has_discovered;
    int error;
    confine_done_fn *done;
    void *arg;
};

/* Most checks go from KNOWN to END.
 *
 *   NEW        a handle that this mount does not know is resolved
 *   KNOWN      the inode's names are tried; for a directory, the walk finds its name
 *   CURRENT    the name to which another mount may have renamed the file is tried
 *   LINKS      the names in the file record and in its link buckets are tried
 *   DISCOVERY  unknown directories are searched from the top, before a second round */
#define STATE(name) ADMISSION_##name
#define TO(name)    (1U << ADMISSION_##name)
#define ADMISSION_STATES(S)                                                                        \
    S(NEW, NULL, TO(KNOWN) | TO(END))                                                              \
    S(KNOWN, admission_try_known, TO(CURRENT) | TO(DISCOVERY) | TO(END))                           \
    S(CURRENT, admission_try_current, TO(CURRENT) | TO(LINKS) | TO(END))                           \
    S(LINKS, admission_try_links, TO(DISCOVERY) | TO(END))                                         \
    S(DISCOVERY, admission_discover, TO(KNOWN) | TO(END))                                          \
    S(END, NULL, 0)
enum { ADMISSION_STATES(OPERATION_ENUM) };

typedef void admission_step_fn(struct admission *admission);
static admission_step_fn admission_try_known, admission_try_current, admission_try_links,
    admission_discover, admission_try_next;

/* A state begins only when all earlier names have been tried, and there is one discovery at most.
 */
static bool admission_invariant(const struct admission *admission)
{
    return admission->state == ADMISSION_END ||
           (admission->inode != NULL && list_empty(&admission->untried) &&
            (admission->state != ADMISSION_DISCOVERY || !admission->has_discovered));
}

FS_STATE_MACHINE(admission, ADMISSION_STATES, admission_invariant, key)

static void untried_push(struct admission *admission, struct slice key)
{
    struct name *name = base_alloc(sizeof *name);
    slice_replace(&name->key, key);
    list_push_back(&admission->untried, &name->link);
}

/* Moves the next untried key to admission->key. Returns false if there is none. */
static bool untried_pop(struct admission *admission)
{
    struct list *link = list_pop_front(&admission->untried);
    if (link == NULL)
        return false;
    struct name *name = container_of(link, struct name, link);
    slice_free(admission->key);
    admission->key = name->key;
    free(name);
    return true;
}

static void admission_report(void *arg)
{
    struct admission *admission = arg;
    admission->done(admission->arg, admission->error);
    if (admission->inode)
        inode_release(admission->inode);
    while (untried_pop(admission))
        continue;
    slice_free(admission->key);
    free(admission);
}

static void admission_end(struct admission *admission, int error)
{
    admission->error = error;
    admission_move(admission, ADMISSION_END);
    fs_pause(admission->fs, 0, admission_report, admission);
}

/* ---- one name ---- */

/* Returns true if the inode's names must be read first. A directory or sibling has one place. */
static bool is_checked_by_names(const struct inode *inode)
{
    return inode->seen.kind != TOYSTORE_DIRECTORY && !inode->seen.sibling;
}

/* Makes `key` the name by which a closed file is read, counted for quotas and checked next. */
static void prefer_name(struct inode *inode, struct slice key)
{
    const struct inode *other = inode_at(inode->fs, key);
    if (inode->content || inode_is_pinned(inode) || (other && other != inode) ||
        (other && slice_equal(inode_key(inode), key)))
        return;
    inode_add_name(inode, key);
    while (!slice_equal(inode_key(inode), key))
        inode_remove_name(inode, inode_key(inode));
    inode_expire(inode);
}

static void admission_on_ascended(void *arg, int error)
{
    struct admission *admission = arg;
    if (error == 0 && is_checked_by_names(admission->inode) &&
        admission->inode->named_ns < admission->read_ns)
        prefer_name(admission->inode, admission->key);
    if (error == -ENOENT)
        admission->lacks_directory = true;
    if (error == -ENOENT || error == -ESTALE)
        admission_try_next(admission);
    else
        admission_end(admission, error);
}

static void admission_on_entry(void *arg, const struct toystore_result *result)
{
    struct admission *admission = arg;
    int error = confine_match_entry(result, admission->inode);
    if (error == 0)
        confine_ascend(admission->confinement, key_parent_of(admission->key), admission_on_ascended,
                       admission);
    else if (error == -ENOENT && admission->state != ADMISSION_CURRENT)
        admission_try_next(admission);
    else if (error == -ENOENT && ++admission->moves <= CONFINE_MOVES_MAX)
        admission_move(admission, ADMISSION_CURRENT);
    else
        admission_end(admission, -EIO);
}

static void admission_on_links(void *arg, const struct toystore_result *result)
{
    struct admission *admission = arg;
    struct links_version record = {.file = admission->inode->seen.file};
    int error = links_take(&record, result);
    bool is_bucket = file_name_is_bucket(admission->key);
    for (size_t i = 0; error == 0 && i < record.names.count; i++)
        if (!is_bucket || !file_name_is_bucket(record.names.items[i].key))
            untried_push(admission, record.names.items[i].key);
    links_version_free(&record);
    if (error == 0 || error == -ENOENT)
        admission_try_next(admission);
    else
        admission_end(admission, -EIO);
}

static void admission_try_next(struct admission *admission)
{
    if (untried_pop(admission)) {
        admission->read_ns = fs_now_ns(admission->fs);
        if (file_name_is_bucket(admission->key))
            fs_get(admission->fs, admission->key, 1, admission_on_links, admission);
        else
            confine_read_entry(admission->fs, admission->key, admission_on_entry, admission);
    } else if (admission->state == ADMISSION_KNOWN && is_checked_by_names(admission->inode)) {
        admission_move(admission, ADMISSION_CURRENT);
    } else if (admission->state == ADMISSION_CURRENT) {
        admission_move(admission, ADMISSION_LINKS);
    } else if (admission->lacks_directory && !admission->has_discovered) {
        admission_move(admission, ADMISSION_DISCOVERY);
    } else {
        admission_end(admission, -ESTALE);
    }
}

/* ---- the states ---- */

static void admission_try_known(struct admission *admission)
{
    struct inode *inode = admission->inode;
    if (is_checked_by_names(inode)) {
        LIST_EACH(link, &inode->names)
        untried_push(admission, container_of(link, struct name, link)->key);
        admission_try_next(admission);
        return;
    }
    if (directory_at(admission->fs, inode_prefix(inode)) == NULL)
        directory_used(inode);
    confine_ascend(admission->confinement,
                   inode->seen.sibling ? key_parent_of(inode_key(inode)) : inode_prefix(inode),
                   admission_on_ascended, admission);
}

static void admission_on_current(void *arg, int error, struct slice key, const struct seen *seen)
{
    struct admission *admission = arg;
    (void)seen; /* it may come from a sloppy read */
    if (error < 0) {
        admission_end(admission, error == -ENOENT ? 0 : -EIO);
        return;
    }
    if (key.size > 0)
        untried_push(admission, key);
    admission_try_next(admission);
}

static void admission_try_current(struct admission *admission)
{
    const struct inode *inode = admission->inode;
    find_by_id(admission->fs, &inode->seen.file, inode_key(inode), FIND_BRIEF, admission_on_current,
               admission);
}

static void admission_try_links(struct admission *admission)
{
    struct file_key key;
    file_record_key(&key, &admission->inode->seen.file);
    slice_replace(&admission->key, file_key_slice(&key));
    fs_get(admission->fs, admission->key, 1, admission_on_links, admission);
}

static void admission_on_discovered(void *arg, int error)
{
    if (error < 0)
        admission_end(arg, error);
    else
        admission_move(arg, ADMISSION_KNOWN);
}

static void admission_discover(struct admission *admission)
{
    admission->has_discovered = true;
    confine_discover(admission->confinement, admission_on_discovered, admission);
}

static void admission_begin(struct admission *admission, struct inode *inode)
{
    inode_hold(inode);
    admission->inode = inode;
    slice_replace(&admission->key, inode_key(inode));
    admission_move(admission, ADMISSION_KNOWN);
}

static void admission_on_resolved(void *arg, const struct fs_answer *answer)
{
    struct admission *admission = arg;
    struct fs *fs = admission->fs;
    if (answer->error < 0) {
        admission_end(admission, answer->error == -ESTALE ? -ESTALE : -EIO);
        return;
    }
    admission_begin(admission, inode_get(fs, answer->node));
    fs_forget(fs, answer->node, 1);
}

/* ---- entry points ---- */

/* Returns true if the control file `key` is at or below `top`. Such keys are fixed paths. */
static bool is_below_control(const struct inode *top, struct slice key)
{
    while (key.size > inode_key(top).size)
        key = key_parent_of(key);
    return slice_equal(key, inode_key(top));
}

/* Returns true if `inode`, in a snapshot, is below `top`. Needs no read: nothing moves in a
 * snapshot, and the kernel keeps the parents of its nodes there. */
static bool is_below_in_snapshot(const struct inode *top, const struct inode *inode)
{
    struct slice prefix = key_parent_of(inode_key(inode));
    for (unsigned depth = 0; !slice_equal(prefix, inode_prefix(top)); depth++)
        if (depth == DIRECTORY_DEPTH_MAX || !directory_step_up(top->fs, &prefix))
            return false;
    return true;
}

/* Returns the result of confine_check() if it needs no read, or else CONFINE_PENDING. */
static int check_locally(const struct inode *top, const struct inode *inode)
{
    if (top->control != CONTROL_NONE)
        return is_below_control(top, inode_key(inode)) ? 0 : -ESTALE;
    if (inode->control != CONTROL_NONE || inode == top->fs->root)
        return -ESTALE;
    if (inode_is(top, &inode->seen))
        return 0;
    if (top->fs->config.is_snapshot)
        return is_below_in_snapshot(top, inode) ? 0 : -ESTALE;
    return CONFINE_PENDING;
}

int confine_check(struct confinement *confinement, uint64_t node, confine_done_fn *done, void *arg)
{
    struct fs *fs = confinement->fs;
    struct inode *inode = inode_get(fs, node);
    if (inode == NULL && (fs->config.is_snapshot || confinement->top->control != CONTROL_NONE))
        return -ESTALE;
    int result = inode ? check_locally(confinement->top, inode) : CONFINE_PENDING;
    if (result != CONFINE_PENDING)
        return result;
    struct admission *admission = base_alloc(sizeof *admission);
    *admission = (struct admission){.fs = fs, .confinement = confinement, .done = done, .arg = arg};
    list_init(&admission->untried);
    if (inode)
        admission_begin(admission, inode);
    else
        fs_lookup_node(fs, node, admission_on_resolved, admission);
    return CONFINE_PENDING;
}

bool confine_is_open(const struct confinement *confinement, uint64_t node)
{
    const struct inode *inode = inode_get(confinement->fs, node);
    return inode && inode->content && inode->seen.kind != TOYSTORE_DIRECTORY;
}

uint64_t confine_find_directory(struct fs *fs, uint64_t parent, struct slice name)
{
    const struct inode *above = inode_get(fs, parent), *inode = NULL;
    struct slice key;
    if (above == NULL || name_join(inode_prefix(above), name, &key) < 0)
        return 0;
    uint64_t key_hash = hash64(key), node = 0;
    size_t count = 0;
    POOL_EACH(inode, &fs->inodes->all)
    {
        bool is_there = inode->control != CONTROL_NONE
                            ? slice_equal(inode_key(inode), key)
                            : inode->told_at.parent == parent && inode->told_at.key == key_hash;
        if (is_there && inode->lookups > 0) {
            node = inode->id;
            count++;
        }
    }
    slice_free(key);
    return count == 1 ? node : 0;
}

struct confinement *confine_new(struct fs *fs, uint64_t top)
{
    struct inode *inode = inode_get(fs, top);
    if (inode == NULL || inode->seen.kind != TOYSTORE_DIRECTORY)
        return NULL;
    struct confinement *confinement = base_alloc(sizeof *confinement);
    confinement->fs = fs;
    confinement->top = inode;
    inode_hold(inode);
    return confinement;
}

void confine_free(struct confinement *confinement)
{
    for (size_t i = 0; i < CONFINE_KEPT_MAX; i++)
        if (confinement->kept[i])
            inode_release(confinement->kept[i]);
    inode_release(confinement->top);
    free(confinement);
}
