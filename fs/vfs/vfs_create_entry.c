/* Giving a new object a name: vfs_make(), vfs_link(), and the last step of a new regular file.
 *
 * A free name is taken by one exclusive put. If the name is taken, the object is created under a
 * temporary name beside it, gets its attributes there, and is renamed into place, so the old object
 * stays until the new one is complete. rename(2) cannot put a directory and a file in each other's
 * place: the old one is then removed just before the rename. After a failure the temporary name is
 * removed; only a crash can leave one behind. */
#include "vfs/vfs_priv.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>

static struct vfs_place_call *place_of(struct vfs_call *call)
{
    return container_of(call, struct vfs_place_call, call);
}

static bool made_is_directory(const struct vfs_place_call *place)
{
    return vfs_kind(place->made) == S_IFDIR;
}

static void place_end(struct vfs_place_call *place, int outcome)
{
    place->placed(&place->call, outcome);
}

/* ---- undoing ---- */

static void place_on_undone(void *arg, const struct fs_answer *answer)
{
    struct vfs_place_call *place = arg;
    (void)answer; /* the caller needs the first error */
    /* -EXDEV: until all members can rename directories. The name is free by now. */
    place_end(place, place->error == -EXDEV ? vfs_again_or(&place->call, -EXDEV) : place->error);
}

static void place_undo(struct vfs_place_call *place, int error)
{
    const struct vfs_call *call = &place->call;
    const char *name = place->temporary ? place->temporary : call->name;
    assert(error < 0);
    place->error = error;
    if (made_is_directory(place))
        fs_rmdir(call->vfs->fs, call->dir->id, name, place_on_undone, place);
    else
        fs_unlink(call->vfs->fs, call->dir->id, name, place_on_undone, place);
}

/* ---- from the temporary name to the real one ---- */

static void place_on_renamed(void *arg, const struct fs_answer *answer)
{
    if (answer->error < 0)
        place_undo(arg, answer->error);
    else
        place_end(arg, 0);
}

static void place_on_cleared(void *arg, const struct fs_answer *answer)
{
    struct vfs_place_call *place = arg;
    const struct vfs_call *call = &place->call;
    if (answer->error < 0 && answer->error != -ENOENT)
        place_undo(place, answer->error);
    else
        fs_rename(call->vfs->fs, call->dir->id, place->temporary, call->dir->id, call->name, 0,
                  place_on_renamed, place);
}

static void place_on_applied(struct vfs_call *call, int error)
{
    struct vfs_place_call *place = place_of(call);
    if (error < 0)
        place_undo(place, error);
    else if (place->temporary == NULL)
        place_end(place, 0);
    else if (vfs_kind(call->node) == S_IFDIR)
        fs_rmdir(call->vfs->fs, call->dir->id, call->name, place_on_cleared, place);
    else if (made_is_directory(place))
        fs_unlink(call->vfs->fs, call->dir->id, call->name, place_on_cleared, place);
    else
        place_on_cleared(place, &(struct fs_answer){0});
}

static void place_on_created(void *arg, const struct fs_answer *answer)
{
    struct vfs_place_call *place = arg;
    struct vfs_call *call = &place->call;
    if (answer->error == -EEXIST && place->existing != VFS_EXCLUSIVE) {
        place_end(place, vfs_again_or(call, -EEXIST));
    } else if (answer->error < 0) {
        if (answer->error == -EXDEV)
            call->result.why = "a hard link cannot lead into or out of a directory that has "
                               "snapshots off; see toystore class";
        place_end(place, answer->error);
    } else {
        vfs_node_set(&place->made, vfs_node_new(call->dir, answer->node));
        call->result.created = place->temporary == NULL;
        vfs_attributes_apply(call, place->made, NULL, &place->attributes, place_on_applied);
    }
}

static void place_create(struct vfs_call *call)
{
    struct vfs_place_call *place = place_of(call);
    place->temporary = NULL;
    if (call->node) {
        const struct store_face *face = &call->vfs->config.face;
        struct toystore_op op = face->op_new(face->arg);
        char name[48];
        snprintf(name, sizeof name, ".toystore-tmp-%016" PRIx64,
                 hash64(slice_of(op.session, sizeof op.session)) + op.sequence);
        place->temporary = vfs_text(call, slice_str(name));
    }
    place->create(place, place->temporary ? place->temporary : call->name, place_on_created);
}

void vfs_place(struct vfs_place_call *place, vfs_entry_fn *create, vfs_report_fn *done)
{
    struct vfs_call *call = &place->call;
    place->create = create;
    place->placed = done;
    if (call->node && place->existing == VFS_EXCLUSIVE)
        place_end(place, -EEXIST);
    else if (call->dir == NULL)
        place_end(place, -EISDIR);
    else
        vfs_prepare_directory(call, place_create);
}

void vfs_place_release(struct vfs_call *call)
{
    vfs_node_unref(place_of(call)->made);
}

static const struct vfs_call_kind place_kind = {.release = vfs_place_release};

static void finish_with_made(struct vfs_call *call, int outcome)
{
    if (outcome == 0)
        vfs_describe(call, place_of(call)->made);
    vfs_finish(call, outcome);
}

/* ---- vfs_make() ---- */

struct make_call {
    struct vfs_place_call place;
    const char *target; /* target of the symbolic link to create; else "" */
};

static void make_entry(struct vfs_place_call *place, const char *name, fs_done_fn *done)
{
    const struct make_call *make = container_of(place, struct make_call, place);
    const struct vfs_call *call = &place->call;
    struct fs *fs = call->vfs->fs;
    const struct stat *attr = &place->attributes.attr;
    unsigned set = place->attributes.set;
    mode_t kind = attr->st_mode & S_IFMT, mode = attr->st_mode & 07777;
    struct fs_caller caller = vfs_caller;
    if (set & VFS_SET_MODE) {
        /* Private until it has its attributes: the group bits may be the mask of an ACL, and the
         * directory may pass on another group or ACL. */
        mode &= 0700;
        caller = (struct fs_caller){.creator = FS_CREATOR_USER};
    } else if (set & VFS_SET_LIKE_PARENT) {
        caller = (struct fs_caller){.creator = FS_CREATOR_PARENT};
    }
    caller.uid = (set & VFS_SET_UID) ? attr->st_uid : 0;
    caller.gid = (set & VFS_SET_GID) ? attr->st_gid : 0;
    if (kind == S_IFDIR)
        fs_mkdir(fs, call->dir->id, name, mode, caller, done, place);
    else if (kind == S_IFLNK)
        fs_symlink(fs, call->dir->id, name, make->target, caller, done, place);
    else
        fs_mknod(fs, call->dir->id, name, kind | mode, attr->st_rdev, caller, done, place);
}

static void make_on_walked(struct vfs_call *call)
{
    struct vfs_place_call *place = place_of(call);
    bool keeps = call->node && place->existing == VFS_REPLACE && vfs_kind(call->node) == S_IFDIR &&
                 S_ISDIR(place->attributes.attr.st_mode);
    if (keeps) {
        vfs_node_set(&place->made, vfs_node_ref(call->node));
        vfs_attributes_apply(call, place->made, NULL, &place->attributes, finish_with_made);
    } else {
        vfs_place(place, make_entry, finish_with_made);
    }
}

/* Validates the kind and symlink target given to vfs_make(), as mknod(2) and symlink(2) do. Returns
 * 0, -ENOENT for an empty target, -ENAMETOOLONG for a long one, or -EINVAL for an unsupported
 * kind. */
static int make_check(const struct make_call *make)
{
    enum { TARGET_SIZE_MAX = 4095 };
    mode_t mode = make->place.attributes.attr.st_mode;
    size_t size = strlen(make->target);
    if (S_ISLNK(mode))
        return size == 0 ? -ENOENT : size > TARGET_SIZE_MAX ? -ENAMETOOLONG : 0;
    bool known =
        S_ISDIR(mode) || S_ISFIFO(mode) || S_ISSOCK(mode) || S_ISCHR(mode) || S_ISBLK(mode);
    return known ? 0 : -EINVAL;
}

static void make_start(struct vfs_call *call)
{
    int error = make_check(container_of(call, struct make_call, place.call));
    if (error < 0)
        vfs_finish(call, error);
    else
        vfs_walk(call, 0, make_on_walked);
}

void vfs_make(struct vfs *vfs, struct vfs_path path, const struct vfs_attributes *attributes,
              const char *target, enum vfs_existing existing, vfs_done_fn *done, void *arg)
{
    assert(existing != VFS_OVERWRITE);
    struct make_call *make = base_alloc(sizeof *make);
    struct vfs_call *call = &make->place.call;
    vfs_call_init(call, &place_kind, vfs, path, done, arg);
    make->place.attributes = vfs_attributes_copy(call, attributes);
    make->place.existing = existing;
    make->target = vfs_text(call, slice_str(target ? target : ""));
    vfs_call_start_restartable(call, make_start, true);
}

/* ---- vfs_link() ----
 *
 * Each link changes the file record by compare-and-swap, so the calls for one file take turns. */

struct link_call {
    struct vfs_place_call place;
    struct list link; /* link in vfs->links, once the new name's path is resolved */
};

/* Returns the call whose turn it is to link `file`, or NULL. */
static struct link_call *link_first_of(const struct vfs_node *file)
{
    LIST_ITEMS (struct link_call, other, &file->vfs->links, link)
        if (other->place.made->id == file->id)
            return other;
    return NULL;
}

void vfs_link_entry(struct vfs_place_call *place, const char *name, fs_done_fn *done)
{
    fs_link(place->call.vfs->fs, place->made->id, place->call.dir->id, name, done, place);
}

static void link_take_turn(struct vfs_place_call *place)
{
    struct vfs_call *call = &place->call;
    bool same = call->node && place->existing == VFS_REPLACE &&
                op_equal(&vfs_inode(call->node)->seen.file, &vfs_inode(place->made)->seen.file) &&
                (call->node->id == place->made->id ||
                 vfs_inode(call->node)->seen.kind == TOYSTORE_REFERENCE);
    if (same)
        finish_with_made(call, 0);
    else
        vfs_place(place, vfs_link_entry, finish_with_made);
}

static void link_on_target_walked(struct vfs_call *call)
{
    struct link_call *own = container_of(call, struct link_call, place.call);
    if (!list_linked(&own->link))
        list_push_back(&call->vfs->links, &own->link);
    if (link_first_of(own->place.made) == own)
        link_take_turn(&own->place);
}

/* Passes the turn on. After an outage the waiting calls fail too, since each would wait as long. */
static void link_release(struct vfs_call *call)
{
    struct link_call *own = container_of(call, struct link_call, place.call), *next = NULL;
    if (list_linked(&own->link)) {
        list_remove(&own->link);
        next = link_first_of(own->place.made);
    }
    vfs_place_release(call);
    if (next != NULL && (call->result.error == -EIO || call->result.error == -ETIMEDOUT))
        vfs_finish_like(&next->place.call, &call->result);
    else if (next != NULL)
        link_take_turn(&next->place);
}

static void link_walk_target(struct vfs_call *call)
{
    vfs_walk(call, 0, link_on_target_walked);
}

static void link_on_source(void *arg, const struct vfs_result *source)
{
    struct vfs_call *call = arg;
    if (source->error < 0) {
        call->result.status = source->status;
        call->result.why = vfs_text(call, slice_str(source->why));
        vfs_finish(call, source->error);
    } else if (S_ISDIR(source->attr.st_mode) || call->vfs->config.snapshot) {
        vfs_finish(call, call->vfs->config.snapshot ? -EROFS : -EPERM);
    } else {
        place_of(call)->made = vfs_node_ref(source->node);
        call->restart = link_walk_target;
        link_walk_target(call);
    }
}

void vfs_link(struct vfs *vfs, struct vfs_path from, struct vfs_path to, enum vfs_existing existing,
              vfs_done_fn *done, void *arg)
{
    assert(existing != VFS_OVERWRITE);
    static const struct vfs_call_kind kind = {.release = link_release};
    struct link_call *link = base_alloc(sizeof *link);
    struct vfs_call *call = &link->place.call;
    vfs_call_init(call, &kind, vfs, to, done, arg);
    link->place.existing = existing;
    call->writes = true;
    from.flags &= ~(unsigned)VFS_MAKE_PARENTS;
    vfs_stat(vfs, from, link_on_source, call);
}
