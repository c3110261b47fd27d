/* forest: three nodes, a vfs on a fourth machine, and trees of empty files. */
#ifndef TOYSTORE_SCENARIO_FOREST_H
#define TOYSTORE_SCENARIO_FOREST_H

#include "../mounted.h"

#include "base/scratch_file.h"
#include "io/temporary_file.h"
#include "vfs/call_result_copy.h"

#include <stdio.h>

enum { WAY_US = 4500, PATIENCE_MS = 3600 * 1000 };

static struct mounted *mounted;
static struct vfs *vfs;
static struct temporary_file spill_file;
static struct scratch spill; /* so small that any directory of several pages goes to the file */

static inline void set_flag(void *arg)
{
    *(bool *)arg = true;
}

static inline void open_vfs(void)
{
    vfs =
        vfs_new(&(struct vfs_config){.face = *mounted_face(mounted), .durable = true, .strict = 1});
}

static inline void close_vfs(void)
{
    bool is_freed = false;
    vfs_free(vfs, set_flag, &is_freed);
    cluster_run_until(&is_freed, PATIENCE_MS);
}

static inline int forest_set_up(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_delay(WAY_US);
    mounted = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    open_vfs();
    temporary_file_init(&spill_file, ".");
    scratch_init(&spill, 16384);
    spill.file = &spill_file.file;
    return 0;
}

static inline int forest_tear_down(void **state)
{
    (void)state;
    close_vfs();
    mounted_free(mounted);
    cluster_stop();
    scratch_free(&spill);
    temporary_file_close(&spill_file);
    return 0;
}

/* Waits for a call, clears its reply, and returns its error. */
static inline int wait_for_reply(struct reply *reply)
{
    cluster_run_until(&reply->done, PATIENCE_MS);
    int error = reply->error;
    reply_clear(reply);
    return error;
}

static inline void make_directory(const char *path)
{
    struct reply reply = {0};
    vfs_make(vfs, (struct vfs_path){.text = path},
             &(struct vfs_attributes){.attr.st_mode = S_IFDIR | 0755}, NULL, VFS_EXCLUSIVE,
             reply_store, &reply);
    assert_int_equal(wait_for_reply(&reply), 0);
}

/* Makes a directory with the files f0, f1 and so on. */
static inline void make_files(const char *directory, unsigned count)
{
    enum { AT_ONCE = 100 };
    static struct reply replies[AT_ONCE];
    char path[100];
    make_directory(directory);
    for (unsigned first = 0; first < count; first += AT_ONCE) {
        for (unsigned i = first; i < count && i < first + AT_ONCE; i++) {
            snprintf(path, sizeof path, "%s/f%u", directory, i);
            vfs_put(vfs, (struct vfs_path){.text = path}, VFS_EXCLUSIVE, NULL, slice_str("x"),
                    reply_store, &replies[i - first]);
        }
        for (unsigned i = first; i < count && i < first + AT_ONCE; i++)
            assert_int_equal(wait_for_reply(&replies[i - first]), 0);
    }
}

/* Makes `top` with the directories d0, d1 and so on, and drops all caches. */
static inline void make_tree(const char *top, unsigned directories, unsigned files_in_each)
{
    char path[60];
    make_directory(top);
    for (unsigned i = 0; i < directories; i++) {
        snprintf(path, sizeof path, "%s/d%u", top, i);
        make_files(path, files_in_each);
    }
    close_vfs();
    cluster_run_ms(30000);
    open_vfs();
}

static inline unsigned round_trips_since(uint64_t began_us)
{
    return (unsigned)((cluster_now_us() - began_us) / (2 * (uint64_t)WAY_US));
}

#endif
