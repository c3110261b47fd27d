/* Queries the kernel's mount table through /proc; see mount_table.h. */
#include "mount/mount_table.h"
#include "base/mountinfo.h"
#include "mount/procfs_access.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define READ_AGAIN_NS (1000 * 1000000ull)

static FILE *open_mounts(const char *process)
{
    char path[300];
    snprintf(path, sizeof path, "%s/mountinfo", process);
    return proc_fopen(path);
}

static void read_mounts(const char *process, mount_entry_fn *each, void *arg)
{
    mountinfo_read(open_mounts(process), each, arg);
}

/* ---- one path ---- */

struct mount_query {
    const char *path;
    unsigned device;
    char *options; /* receives the mount's options; NULL: not wanted */
};

static void match_mount_point(void *arg, const struct mount_entry *mount)
{
    struct mount_query *wanted = arg;
    if (strcmp(mount->point, wanted->path) != 0)
        return;
    wanted->device = mount_entry_is_toystore(mount) ? mount->minor : 0; /* the last is on top */
    if (wanted->options)
        snprintf(wanted->options, MOUNTED_OPTIONS_SIZE, "%.511s,%.500s", mount->options,
                 mount->superblock_options);
}

unsigned mounts_device(const char *path)
{
    struct mount_query wanted = {.path = path};
    read_mounts("thread-self", match_mount_point, &wanted);
    return wanted.device;
}

bool mounts_options(const char *path, char ret[MOUNTED_OPTIONS_SIZE])
{
    struct mount_query wanted = {.path = path, .options = ret};
    read_mounts("thread-self", match_mount_point, &wanted);
    return wanted.device != 0;
}

struct location_query {
    unsigned device;
    const char *path;
    char *found;
};

/* A mount point itself cannot be renamed, so a mount with another last name is a bind mount. */
static void match_location(void *arg, const struct mount_entry *mount)
{
    struct location_query *wanted = arg;
    const char *name = strrchr(mount->point, '/');
    if (mount->minor != wanted->device || !mount_entry_is_toystore(mount) || name == NULL ||
        strcmp(name, strrchr(wanted->path, '/')) != 0 ||
        (wanted->found != NULL && strcmp(mount->point, wanted->path) != 0))
        return;
    free(wanted->found);
    wanted->found = base_string(slice_str(mount->point));
}

char *mounts_locate(unsigned device, const char *path)
{
    struct location_query wanted = {.device = device, .path = path};
    read_mounts("thread-self", match_location, &wanted);
    return wanted.found;
}

struct subdir_query {
    const char *path, *source, *root;
    bool read_only, found;
};

/* Returns true if two paths in the store are equal, ignoring empty and "." components. */
static bool same_path(const char *a, const char *b)
{
    for (;;) {
        while (a[0] == '/' || (a[0] == '.' && (a[1] == '/' || a[1] == 0)))
            a++;
        while (b[0] == '/' || (b[0] == '.' && (b[1] == '/' || b[1] == 0)))
            b++;
        size_t size = strcspn(a, "/");
        if (size != strcspn(b, "/") || strncmp(a, b, size) != 0)
            return false;
        if (size == 0)
            return true;
        a += size;
        b += size;
    }
}

static void match_subdir(void *arg, const struct mount_entry *mount)
{
    struct subdir_query *wanted = arg;
    if (strcmp(mount->point, wanted->path) == 0) /* the last is on top */
        wanted->found = mount_entry_is_toystore(mount) &&
                        strcmp(mount->source, wanted->source) == 0 &&
                        same_path(mount->root, wanted->root) &&
                        (strncmp(mount->options, "ro", 2) == 0) == wanted->read_only;
}

bool mounts_have_subdir(const char *path, const char *source, const char *root, bool read_only)
{
    struct subdir_query wanted = {path, source, root, read_only, false};
    read_mounts("thread-self", match_subdir, &wanted);
    return wanted.found;
}

/* ---- all names ---- */

static void collect_names(void *arg, const struct mount_entry *mount)
{
    struct mounts_names *names = arg;
    for (const char *at = mount->point; *at == '/';) {
        struct slice name = slice_of(at + 1, strcspn(at + 1, "/"));
        if (name.size > 0)
            map_put(&names->names, name, names);
        at += 1 + name.size;
    }
}

/* Returns true if `seen` lacks the first line of this mountinfo file, and adds it. The line has a
 * mount id, which no other namespace has. The link ns/mnt would wait for an exec. */
static bool is_new_namespace(struct map *seen, FILE *mounts)
{
    char line[256];
    ssize_t size = pread(fileno(mounts), line, sizeof line, 0);
    if (size <= 0)
        return false;
    const char *end = memchr(line, '\n', (size_t)size);
    struct slice key = slice_of(line, end != NULL ? (size_t)(end - line) : (size_t)size);
    if (map_get(seen, key) != NULL)
        return false;
    map_put(seen, key, seen);
    return true;
}

/* Calls `each` for every mount in every mount namespace: containers and services have their own.
 * Also calls `each_process`, if it is not NULL, with the name of each process's directory in
 * /proc. */
static void read_all_mounts(mount_entry_fn *each,
                            void (*each_process)(void *arg, const char *process), void *arg)
{
    struct map namespaces = {0};
    DIR *processes = proc_opendir(".");
    const struct dirent *process;
    while (processes && (process = readdir(processes)) != NULL) {
        if (process->d_name[0] < '0' || process->d_name[0] > '9')
            continue;
        if (each_process)
            each_process(arg, process->d_name);
        FILE *mounts = open_mounts(process->d_name);
        if (mounts != NULL && is_new_namespace(&namespaces, mounts))
            mountinfo_read(mounts, each, arg);
        else if (mounts != NULL)
            fclose(mounts);
    }
    if (processes)
        closedir(processes);
    map_free(&namespaces);
}

bool mounts_have(struct mounts_names *names, struct slice name, uint64_t now_ns)
{
    if (names->read_ns == 0 || now_ns - names->read_ns > READ_AGAIN_NS) {
        names->read_ns = now_ns;
        map_free(&names->names);
        read_all_mounts(collect_names, NULL, names);
    }
    return map_get(&names->names, name) != NULL;
}

void mounts_free(struct mounts_names *names)
{
    map_free(&names->names);
}

/* ---- snapshots in use ---- */

struct snapshot_search {
    unsigned device;
    void (*found)(void *arg, struct slice name);
    void *arg;
};

static void search_path(const struct snapshot_search *search, const char *path)
{
    static const char at[] = "/.toystore/at/";
    for (const char *name = path; (name = strstr(name, at)) != NULL;) {
        name += sizeof at - 1;
        search->found(search->arg, slice_of(name, strcspn(name, "/")));
    }
}

static void search_mount(void *arg, const struct mount_entry *mount)
{
    const struct snapshot_search *search = arg;
    if (mount->minor == search->device && mount_entry_is_toystore(mount))
        search_path(search, mount->root);
    search_path(search, mount->point);
}

/* Reports the snapshots that contain the working or root directory of `process`. Reading the links
 * in /proc sends no request to any file system, as stat(2) would, but it waits for an exec. */
static void search_process(void *arg, const char *process)
{
    static const char *const links[] = {"cwd", "root"};
    static const char unhashed[] = " (deleted)";
    for (size_t i = 0; i < ARRAY_COUNT(links); i++) {
        char path[300], target[PATH_MAX + 1];
        snprintf(path, sizeof path, "%s/%s", process, links[i]);
        ssize_t size = proc_readlink(path, target, PATH_MAX), suffix = sizeof unhashed - 1;
        if (size > suffix && memcmp(target + size - suffix, unhashed, (size_t)suffix) == 0)
            size -= suffix;
        target[size > 0 ? size : 0] = 0;
        search_path(arg, target);
    }
}

void mounts_snapshots_in_use(unsigned device, void (*found)(void *arg, struct slice name),
                             void *arg)
{
    struct snapshot_search search = {device, found, arg};
    read_all_mounts(search_mount, search_process, &search);
}
