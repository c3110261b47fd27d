/* mounted: see mounted.h. */
#include "mounted.h"

#include "rules/key.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEPT_MS = 20, DRAIN_MS = 30000, NODES_MAX = 1000 };

/* See mounted_stall(). */
struct stall {
    const char *prefix; /* NULL once the put has been submitted */
    toystore_done_fn *done;
    void *arg;
    struct call_result *result;
    bool has_result;
};

struct mounted {
    struct stall stall;
    struct store_face face;
    unsigned node;
    struct fs *fs;
    bool answered;
    struct fs_answer answer;
    uint64_t cwd; /* a node */
    struct {
        uint64_t node, until_us;
    } known[NODES_MAX]; /* whose attributes the kernel has */
};

static bool heeds_quotas, delegates;

void mounted_delegate(bool on)
{
    delegates = on;
}

void mounted_heed_quotas(bool heeds)
{
    heeds_quotas = heeds;
}

static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 77, .kills_set_id = true};

/* ---- the store ---- */

static void say(const char *what, const char *which, struct toystore_bytes key)
{
    if (getenv("CLUSTER_LOG"))
        printf("%10.6f mount %s %s %.*s\n", (double)cluster_now_us() / 1e6, what, which,
               (int)key.size, (const char *)key.data);
}

void mounted_stall(struct mounted *mounted, const char *prefix)
{
    assert_null(mounted->stall.done);
    mounted->stall.prefix = prefix;
}

static void stall_on_result(void *arg, const struct toystore_result *result)
{
    struct stall *stall = arg;
    stall->result = result_copy(result);
    stall->has_result = true;
}

void mounted_await_stall(struct mounted *mounted)
{
    cluster_run_until(&mounted->stall.has_result, DRAIN_MS);
}

void mounted_resume(struct mounted *mounted)
{
    struct stall stall = mounted->stall;
    assert_true(stall.has_result);
    mounted->stall = (struct stall){0};
    stall.done(stall.arg, &stall.result->result);
    arena_free(&stall.result->arena);
    free(stall.result);
}

static int face_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                       void *done_arg)
{
    static const char *const types[] = {"GET",     "PUT",    "LIST", "STORE", "FETCH", "SYNC",
                                        "ROOM",    "STAT",   "PART", "WATCH", "ENDED", "GET_AT",
                                        "LIST_AT", "FOLLOW", "SUM",  "USE"};
    say("asks for", types[request->type], request->key);
    struct mounted *mounted = arg;
    struct stall *stall = &mounted->stall;
    if (stall->prefix != NULL && request->type == TOYSTORE_PUT &&
        key_has_prefix(slice_public(request->key), stall->prefix)) {
        *stall = (struct stall){.done = done, .arg = done_arg};
        done = stall_on_result;
        done_arg = stall;
    }
    cluster_submit(mounted->node, request, done, done_arg);
    return 0;
}

static struct toystore_op face_op_new(void *arg)
{
    return op_to_public(core_op_new(cluster_core(((const struct mounted *)arg)->node)));
}

static uint64_t face_after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg)
{
    (void)arg;
    return cluster_after(1000ull * ms, fire, fire_arg);
}

static void face_cancel(void *arg, uint64_t timer)
{
    (void)arg;
    cluster_cancel(timer);
}

static uint64_t face_now_ns(void *arg)
{
    (void)arg;
    return cluster_now_us() * 1000;
}

static int64_t face_wall_ns(void *arg)
{
    return 1700000000000000000 + (int64_t)face_now_ns(arg);
}

static unsigned face_protocol(void *arg)
{
    return core_protocol(cluster_core(((const struct mounted *)arg)->node));
}

/* ---- life ---- */

static unsigned timeout_ms;

void mounted_timeout(unsigned ms)
{
    timeout_ms = ms;
}

struct mounted *mounted_new(unsigned node)
{
    struct mounted *mounted = base_alloc(sizeof *mounted);
    mounted->node = node;
    mounted->cwd = FS_ROOT;
    struct fs_config config = {.locks = true,
                               .ends_session = true,
                               .quotas = heeds_quotas ? FS_QUOTAS_ENFORCE : FS_QUOTAS_IGNORE,
                               .delegates = delegates};
    config.timeout_ms = timeout_ms;
    config.face = (struct store_face){.arg = mounted,
                                      .submit = face_submit,
                                      .op_new = face_op_new,
                                      .checks_invariants = true,
                                      .after = face_after,
                                      .cancel = face_cancel,
                                      .now_ns = face_now_ns,
                                      .wall_ns = face_wall_ns,
                                      .protocol = face_protocol};
    mounted->face = config.face;
    mounted->fs = fs_new(&config);
    return mounted;
}

const struct store_face *mounted_face(const struct mounted *mounted)
{
    return &mounted->face;
}

static void drained(void *arg)
{
    *(bool *)arg = true;
}

void mounted_free(struct mounted *mounted)
{
    bool done = false;
    fs_drain(mounted->fs, drained, &done);
    cluster_run_until(&done, DRAIN_MS);
    /* A drain does not wait for requests to silent nodes, but fs_free() requires their end. */
    for (unsigned ms = 0; ms < 3 * FS_TIMEOUT_MS && !fs_idle(mounted->fs); ms++)
        cluster_run_ms(1);
    assert_true(fs_idle(mounted->fs));
    fs_free(mounted->fs);
    free(mounted);
}

struct fs *mounted_fs(struct mounted *mounted)
{
    return mounted->fs;
}

/* ---- requests of a kernel ---- */

static void keep(void *arg, const struct fs_answer *answer)
{
    struct mounted *mounted = arg;
    mounted->answer = *answer;
    mounted->answered = true;
}

static int ended(struct mounted *mounted)
{
    cluster_run_until(&mounted->answered, DRAIN_MS);
    mounted->answered = false;
    return mounted->answer.error;
}

static void is_known(struct mounted *mounted, uint64_t node)
{
    mounted->known[node % NODES_MAX].node = node;
    mounted->known[node % NODES_MAX].until_us = cluster_now_us() + 1000 * KEPT_MS;
}

/* A directory's mode is looked at before anything in it is. */
static int may_enter(struct mounted *mounted, uint64_t directory)
{
    if (mounted->known[directory % NODES_MAX].node == directory &&
        cluster_now_us() < mounted->known[directory % NODES_MAX].until_us)
        return 0;
    fs_getattr(mounted->fs, directory, 0, keep, mounted);
    int error = ended(mounted);
    is_known(mounted, directory);
    return error;
}

static int look_up(struct mounted *mounted, uint64_t directory, const char *name,
                   uint64_t *ret_node)
{
    int error = may_enter(mounted, directory);
    if (error < 0)
        return error;
    fs_lookup(mounted->fs, directory, name, user, keep, mounted);
    error = ended(mounted);
    if (error < 0)
        return error;
    *ret_node = mounted->answer.node;
    is_known(mounted, *ret_node);
    return 0;
}

/* The directory in which the last name of a path stands, or is to stand. */
static int walk(struct mounted *mounted, const char *path, uint64_t *ret_directory,
                char ret_name[256])
{
    uint64_t directory = *path == '/' ? FS_ROOT : mounted->cwd;
    path += *path == '/';
    for (const char *slash; (slash = strchr(path, '/')) != NULL; path = slash + 1) {
        char name[256] = "";
        memcpy(name, path, (size_t)(slash - path));
        int error = look_up(mounted, directory, name, &directory);
        if (error < 0)
            return error;
    }
    *ret_directory = directory;
    snprintf(ret_name, 256, "%s", path);
    return 0;
}

/* The same, and the node that the path leads to; 0: there is none. */
static int find(struct mounted *mounted, const char *path, uint64_t *ret_directory,
                char ret_name[256], uint64_t *ret_node)
{
    *ret_node = 0;
    int error = walk(mounted, path, ret_directory, ret_name);
    if (error == 0)
        error = look_up(mounted, *ret_directory, ret_name, ret_node);
    return error;
}

int mounted_stat(struct mounted *mounted, const char *path)
{
    uint64_t directory, node;
    char name[256];
    return find(mounted, path, &directory, name, &node);
}

int mounted_cd(struct mounted *mounted, const char *path)
{
    uint64_t directory, node;
    char name[256];
    int error = find(mounted, path, &directory, name, &node);
    if (error == 0)
        mounted->cwd = node;
    return error;
}

int mounted_open(struct mounted *mounted, const char *path, int flags, uint64_t *ret_handle)
{
    uint64_t directory, node;
    char name[256];
    int error = find(mounted, path, &directory, name, &node);
    if (error == 0)
        fs_open(mounted->fs, node, flags & ~O_CREAT, user, keep, mounted);
    else if (error == -ENOENT && (flags & O_CREAT))
        fs_create(mounted->fs, directory, name, 0644, flags, user, keep, mounted);
    else
        return error;
    error = ended(mounted);
    *ret_handle = mounted->answer.handle;
    return error;
}

int mounted_pwrite(struct mounted *mounted, uint64_t handle, uint64_t offset, struct slice data)
{
    fs_write(mounted->fs, handle, offset, data, 0, user, keep, mounted);
    return ended(mounted);
}

int mounted_write(struct mounted *mounted, uint64_t handle, const char *text)
{
    return mounted_pwrite(mounted, handle, 0, slice_str(text));
}

struct reading {
    struct mounted *mounted;
    struct buf bytes;
};

static void keep_read(void *arg, const struct fs_answer *answer)
{
    struct reading *reading = arg;
    for (size_t i = 0; answer->error == 0 && i < answer->iov_count; i++)
        buf_append(&reading->bytes, answer->iov[i].iov_base, answer->iov[i].iov_len);
    keep(reading->mounted, answer);
}

bool mounted_has(struct mounted *mounted, uint64_t handle, uint64_t offset, struct slice data)
{
    struct reading reading = {.mounted = mounted};
    fs_read(mounted->fs, handle, offset, data.size, keep_read, &reading);
    bool same = ended(mounted) == 0 && slice_equal(buf_slice(&reading.bytes), data);
    buf_free(&reading.bytes);
    return same;
}

int mounted_fsync(struct mounted *mounted, uint64_t handle)
{
    fs_fsync(mounted->fs, handle, keep, mounted);
    return ended(mounted);
}

uint64_t mounted_node(struct mounted *mounted, const char *path)
{
    uint64_t directory, node;
    char name[256];
    return find(mounted, path, &directory, name, &node) == 0 ? node : 0;
}

int mounted_flock(struct mounted *mounted, uint64_t node, uint64_t handle, bool unlocks)
{
    struct fs_lock lock = {.type = unlocks ? FS_UNLOCK : FS_LOCK_EXCLUSIVE,
                           .flock = true,
                           .owner = handle,
                           .handle = handle,
                           .last = UINT64_MAX};
    fs_lock(mounted->fs, node, &lock, true, keep, mounted);
    return ended(mounted);
}

int mounted_close_copy(struct mounted *mounted, uint64_t handle)
{
    fs_flush_by(mounted->fs, handle, handle, 0, keep, mounted);
    return ended(mounted);
}

static void nobody(void *arg, const struct fs_answer *answer)
{
    (void)arg;
    (void)answer;
}

/* close(2) does not wait for RELEASE. */
int mounted_close(struct mounted *mounted, uint64_t handle)
{
    int error = mounted_close_copy(mounted, handle);
    fs_release(mounted->fs, handle, nobody, NULL);
    return error;
}

int mounted_mkdir(struct mounted *mounted, const char *path)
{
    uint64_t directory, node;
    char name[256];
    int error = find(mounted, path, &directory, name, &node);
    if (error != -ENOENT)
        return error == 0 ? -EEXIST : error;
    fs_mkdir(mounted->fs, directory, name, 0755, user, keep, mounted);
    return ended(mounted);
}

int mounted_unlink(struct mounted *mounted, const char *path)
{
    uint64_t directory, node;
    char name[256];
    int error = find(mounted, path, &directory, name, &node);
    if (error < 0)
        return error;
    fs_unlink(mounted->fs, directory, name, keep, mounted);
    return ended(mounted);
}

int mounted_rmdir(struct mounted *mounted, const char *path)
{
    uint64_t directory, node;
    char name[256];
    int error = find(mounted, path, &directory, name, &node);
    if (error < 0)
        return error;
    fs_rmdir(mounted->fs, directory, name, keep, mounted);
    return ended(mounted);
}

int mounted_chmod(struct mounted *mounted, const char *path, mode_t mode)
{
    fs_setattr(mounted->fs, mounted_node(mounted, path), 0, &(struct stat){.st_mode = mode},
               FS_SET_MODE, user, keep, mounted);
    return ended(mounted);
}

mode_t mounted_mode(struct mounted *mounted, const char *path)
{
    return mounted_stat(mounted, path) == 0 ? mounted->answer.attr.st_mode : 0;
}

int mounted_link(struct mounted *mounted, const char *from, const char *to)
{
    uint64_t directory, node, linked = mounted_node(mounted, from);
    char name[256];
    int error = find(mounted, to, &directory, name, &node);
    if (error != -ENOENT)
        return error == 0 ? -EEXIST : error;
    fs_link(mounted->fs, linked, directory, name, keep, mounted);
    return ended(mounted);
}

int mounted_rename(struct mounted *mounted, const char *from, const char *to)
{
    uint64_t directories[2] = {0}, node;
    char names[2][256] = {""};
    int error = find(mounted, from, &directories[0], names[0], &node);
    if (error < 0)
        return error;
    error = find(mounted, to, &directories[1], names[1], &node);
    if (error < 0 && (error != -ENOENT || directories[1] == 0))
        return error;
    fs_rename(mounted->fs, directories[0], names[0], directories[1], names[1], 0, keep, mounted);
    return ended(mounted);
}

void mounted_create(struct mounted *mounted, const char *path, const char *content)
{
    uint64_t handle = 0;
    assert_int_equal(mounted_open(mounted, path, O_WRONLY | O_CREAT | O_EXCL, &handle), 0);
    assert_int_equal(mounted_write(mounted, handle, content), 0);
    assert_int_equal(mounted_close(mounted, handle), 0);
}

bool mounted_file_has(struct mounted *mounted, const char *path, const char *content)
{
    uint64_t handle = 0;
    if (mounted_open(mounted, path, O_RDONLY, &handle) != 0)
        return false;
    bool has = mounted_has(mounted, handle, 0, slice_str(content));
    assert_int_equal(mounted_close(mounted, handle), 0);
    return has;
}
