/* Resolves a local path one component at a time. realpath(3) will not do: the file of an undelete
 * or a put does not exist, and the last symbolic link may be the file that is meant. */
#include "cli/local_path.h"

#include "cli/parse/path.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SYMLINKS_MAX = 40 /* as in Linux */ };

struct path_walk {
    struct local_path *path;
    char *text;       /* the path, malloc()ed, with the targets of symbolic links spliced in */
    const char *rest; /* the part of `text` that is not resolved yet */
    bool follow_last;
    int dead_end; /* -ENOENT or -ENOTDIR once nothing can exist below path->resolved */
    unsigned links;
};

static char *join(const char *directory, struct slice name)
{
    size_t size = strlen(directory);
    char *joined = base_alloc(size + name.size + 2);
    memcpy(stpcpy(stpcpy(joined, directory), "/"), name.data, name.size);
    return joined;
}

static int read_mounts(struct local_path *path)
{
    static const char file[] = "/proc/self/mountinfo";
    struct buf text = {0};
    int error = local_read_file(file, &text);
    mount_table_free(&path->mounts);
    path->mount = NULL;
    if (error == 0 && !mount_table_parse(buf_slice(&text), &path->mounts))
        error = -EBADMSG;
    buf_free(&text);
    if (error < 0) {
        free(path->resolved);
        path->resolved = base_string(slice_str(file));
    }
    return error;
}

/* ---- the walk ---- */

/* Returns the mount, of any type, that contains path->resolved. Sets path->mount to it if it is a
 * toystore mount, and otherwise to NULL. */
static const struct mount_entry *find_mount(struct local_path *path)
{
    const struct mount_entry *mount = mount_table_find(&path->mounts, path->resolved);
    path->mount = mount_entry_is_toystore(mount) ? mount : NULL;
    path->entered = path->entered || path->mount != NULL;
    return mount;
}

static void go_up(struct local_path *path)
{
    char *slash = strrchr(path->resolved, '/');
    if (slash != NULL)
        *slash = '\0';
}

/* Makes a call on `file`, which lies in `mount`, of any type. `mount` may be NULL. */
static int call(const struct mount_entry *mount, local_call_fn *function, const char *file,
                struct buf *ret)
{
    if (mount != NULL && mount_entry_is_toystore(mount))
        return local_call_in_mount(function, file, mount->point, ret);
    return local_call(function, file, LOCAL_CALL_TIMEOUT_MS, ret);
}

static int call_lstat(const struct mount_entry *mount, const char *file, struct stat *ret)
{
    struct buf attr = {0};
    *ret = (struct stat){0};
    int error = call(mount, local_lstat, file, &attr);
    if (error == 0)
        memcpy(ret, buf_slice(&attr).data, sizeof *ret);
    buf_free(&attr);
    return error;
}

/* Opens the directory to trigger an automount, and reads the mount table again. */
static int trigger_automount(struct local_path *path)
{
    int error = call(NULL, local_open_directory, path->resolved, NULL);
    if (error < 0)
        return error == -ENOENT ? 0 : error;
    return read_mounts(path);
}

static int follow_link(struct path_walk *walk)
{
    struct buf link = {0};
    if (++walk->links > SYMLINKS_MAX)
        return -ELOOP;
    int error = call(walk->path->mount, local_read_link, walk->path->resolved, &link);
    if (error < 0)
        return error;
    char *target = base_string(buf_slice(&link));
    buf_free(&link);
    go_up(walk->path);
    if (target[0] == '/')
        walk->path->resolved[0] = '\0';
    char *text = join(target, slice_str(walk->rest));
    free(target);
    free(walk->text);
    walk->rest = walk->text = text;
    return 0;
}

static int go_down(struct path_walk *walk, struct slice name)
{
    struct local_path *path = walk->path;
    struct stat attr;
    char *resolved = join(path->resolved, name);
    free(path->resolved);
    path->resolved = resolved;
    if (walk->dead_end < 0)
        return 0;

    const struct mount_entry *mount = find_mount(path);
    bool is_last = walk->rest[strspn(walk->rest, "/")] == '\0';
    /* A lookup in a mount needs a quorum, so none is made without need. */
    if (path->mount != NULL &&
        (mount_entry_rest(path->mount, resolved)[0] == '\0' || (is_last && !walk->follow_last)))
        return 0;
    int error = call_lstat(mount, resolved, &attr);
    if (error < 0) {
        walk->dead_end = error;
        return error == -ENOENT || error == -ENOTDIR ? 0 : error;
    }
    if (S_ISLNK(attr.st_mode)) {
        path->last_is_local_link = path->last_is_local_link || (is_last && path->mount == NULL);
        return follow_link(walk);
    }
    if (!S_ISDIR(attr.st_mode))
        walk->dead_end = -ENOTDIR;
    else if (mount != NULL && strcmp(mount->type, "autofs") == 0)
        return trigger_automount(path);
    return 0;
}

/* Starts the walk of a relative path: sets path->resolved to the working directory. Returns 0 or a
 * negative errno; -ESTALE if the kernel's name for that directory is outdated, because another
 * machine has renamed it or a later mount hides it. */
static int start_at_working_directory(struct local_path *path)
{
    struct stat here, named = {0};
    char *directory = getcwd(NULL, 0);
    free(path->resolved);
    path->resolved = directory ? directory : base_string(slice_str("."));
    if (directory == NULL)
        return -errno;
    const struct mount_entry *mount = mount_table_find(&path->mounts, directory);
    int error = call_lstat(mount, ".", &here);
    if (error == 0)
        error = call_lstat(mount, directory, &named);
    if (error < 0)
        return error;
    if (here.st_dev != named.st_dev || here.st_ino != named.st_ino)
        return -ESTALE;
    if (strcmp(directory, "/") == 0)
        directory[0] = '\0';
    find_mount(path);
    return 0;
}

int local_path_resolve(const char *text, bool follow_last, struct local_path *ret)
{
    struct path_walk walk = {
        .path = ret, .text = base_string(slice_str(text)), .follow_last = follow_last};
    walk.rest = walk.text;
    *ret = (struct local_path){.resolved = base_alloc(1)};
    int error = read_mounts(ret);
    if (error == 0 && text[0] != '/')
        error = start_at_working_directory(ret);
    for (struct slice name; error == 0 && (name = path_next(&walk.rest)).size > 0;) {
        if (slice_equal(name, slice_str(".."))) {
            error = walk.dead_end;
            if (error == 0)
                go_up(ret);
        } else if (!slice_equal(name, slice_str("."))) {
            error = go_down(&walk, name);
        }
    }
    free(walk.text);
    find_mount(ret);
    return error;
}

int local_path_locate_working_directory(struct local_path *ret)
{
    struct buf link = {0};
    *ret = (struct local_path){.resolved = getcwd(NULL, 0)};
    int name_error = ret->resolved != NULL ? 0 : -errno;
    if (name_error < 0 && local_read_link("/proc/self/cwd", &link) < 0)
        return name_error;
    if (name_error < 0) /* the last name, followed by " (deleted)" */
        ret->resolved = base_string(buf_slice(&link));
    buf_free(&link);
    int error = read_mounts(ret);
    if (error == 0)
        find_mount(ret);
    return error < 0 ? error : name_error;
}

void local_path_free(struct local_path *path)
{
    mount_table_free(&path->mounts);
    free(path->resolved);
}

/* ---- the mount's cluster ---- */

static char *copy_member(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? base_string(slice_str(text)) : NULL;
}

/* Parses a mount's cluster id, node address and secret file from JSON. The attribute toystore.mount
 * and the status report use the same names. Returns 0 or -EBADMSG. */
static int decode_identity(struct slice text, struct mount_identity *ret)
{
    json_t *object = json_loadb((const char *)text.data, text.size, JSON_DECODE_INT_AS_REAL, NULL);
    ret->cluster = copy_member(object, "cluster");
    ret->node = copy_member(object, "rpc_address");
    ret->secret_file = copy_member(object, "secret_file");
    json_decref(object);
    return ret->cluster != NULL && ret->node != NULL ? 0 : -EBADMSG;
}

static int ask_mount(local_call_fn *function, const char *file, const char *point,
                     unsigned timeout_ms, struct buf *ret)
{
    if (timeout_ms == LOCAL_PATH_WAIT_FOR_CLUSTER)
        return local_call_in_mount(function, file, point, ret);
    return local_call(function, file, timeout_ms, ret);
}

static int identify_by_attribute(const char *point, unsigned timeout_ms, struct mount_identity *ret)
{
    struct buf value = {0};
    int error = ask_mount(local_read_identity, point, point, timeout_ms, &value);
    if (error < 0)
        return error;
    char *text = base_string(buf_slice(&value));
    const char *colon = strrchr(text, ':'); /* "ino" is last, and too large for jansson */
    ret->ino = colon ? strtoull(colon + 1, NULL, 10) : 0;
    error = decode_identity(buf_slice(&value), ret);
    free(text);
    buf_free(&value);
    return error;
}

/* Reads the mount's identity from .toystore/status, for older mounts that lack the attribute. That
 * file exists only where the whole store is visible; without such a mount of the same file system,
 * returns -EOPNOTSUPP. */
static int identify_by_status(const struct local_path *path, unsigned timeout_ms,
                              struct mount_identity *ret)
{
    for (size_t i = 0; i < path->mounts.count; i++) {
        const struct mount_entry *whole = &path->mounts.entries[i];
        if (strcmp(whole->device, path->mount->device) != 0 || strcmp(whole->root, "/") != 0 ||
            mount_table_find(&path->mounts, whole->point) != whole)
            continue;
        struct buf text = {0};
        struct stat attr = {0};
        char *file = join(whole->point, slice_str(".toystore/status"));
        int error = ask_mount(local_read_file, file, whole->point, timeout_ms, &text);
        if (error == 0 && whole != path->mount)
            error = call_lstat(path->mount, path->mount->point, &attr);
        if (error == 0)
            error = decode_identity(buf_slice(&text), ret);
        ret->ino = attr.st_ino;
        free(file);
        buf_free(&text);
        return error;
    }
    return -EOPNOTSUPP;
}

int local_path_identify(const struct local_path *path, unsigned timeout_ms,
                        struct mount_identity *ret)
{
    *ret = (struct mount_identity){0};
    int error = identify_by_attribute(path->mount->point, timeout_ms, ret);
    if (error != -ENODATA && error != -EOPNOTSUPP && error != -EACCES)
        return error;
    int fallback = identify_by_status(path, timeout_ms, ret);
    return fallback == -EOPNOTSUPP && error == -EACCES ? error : fallback;
}

void mount_identity_free(struct mount_identity *identity)
{
    free(identity->cluster);
    free(identity->node);
    free(identity->secret_file);
}
