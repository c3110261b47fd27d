/* salvage: see salvage.h. It works on a copy in which the tables are hard links, and takes the
 * first of these ways that succeeds:
 *
 * 1. Restore CURRENT and the footers of tables. Nothing is lost.
 * 2. Leave out the unreadable records of the log.
 * 3. Replace the damaged tables (salvage_check.c, salvage_copy.c).
 * 4. Copy all that is readable to a new database (salvage_copy.c).
 * 5. The same after RocksDB has made a new MANIFEST. */
#include "io/recovery/salvage_priv.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "io/recovery/database_files.h"
#include "io/recovery/wal_sync_mark.h"
#include "io/recovery/sst_repair.h"
#include "io/recovery/wal_repair.h"

#ifndef RENAME_EXCHANGE
#define RENAME_EXCHANGE (1 << 1)
#endif

enum { SPARE_BYTES = 128 << 20 }; /* for the log, a flush and a compaction */

static int opens(struct salvage *self, enum rocks_open how)
{
    struct rocks rocks;
    int status = rocks_open(&rocks, self->work, how, self->error, self->error_size);
    if (status == 0)
        rocks_close(&rocks);
    return status;
}

/* Removes a working database, and the marks that stand beside it. */
static int remove_working(const char *path)
{
    char mark[PATH_MAX + sizeof ROCKS_MARK];
    snprintf(mark, sizeof mark, "%s" ROCKS_MARK, path);
    unlink(mark);
    log_mark_remove(path);
    return database_remove(path);
}

/* ---- free space ---- */

static uint64_t free_bytes(const struct salvage *self)
{
    struct statvfs disk;
    return statvfs(self->request->path, &disk) == 0 ? (uint64_t)disk.f_bavail * disk.f_frsize
                                                    : UINT64_MAX;
}

/* Returns the most free space that the plan needs, in all. A range is that of one table, whose keys
 * may spread over ten in the next level. */
static uint64_t needed_bytes(const struct salvage *self)
{
    uint64_t all = database_bytes(self->request->path, ".sst");
    uint64_t logs = 2 * database_bytes(self->request->path, ".log");
    uint64_t ranges = self->plan.range_count * rocks_workspace(UINT64_MAX) / 2;
    return (self->plan.scope == SCOPE_RANGES ? min_u64(all, ranges) : all) + logs +
           min_u64(all, SPARE_BYTES);
}

static void explain_shortage(struct salvage *self)
{
    uint64_t available = free_bytes(self);
    uint64_t needed = max_u64(needed_bytes(self), available + (1 << 20));
    snprintf(self->error, self->error_size,
             "repairing its database needs up to %llu MiB of free space, and the disk has %llu "
             "MiB; free some or enlarge the disk, and start again. If other nodes have the data, "
             "you can replace this node instead. The database is unchanged",
             (unsigned long long)(needed >> 20) + 1, (unsigned long long)(available >> 20));
}

/* ---- copying ---- */

static void plan_stage(struct salvage_plan *plan, unsigned stage)
{
    plan->stage = stage;
    plan->at = plan->hole_count = 0;
    plan->cursor.size = 0;
    plan->done_bytes = 0;
}

static int plan_ranges(struct salvage *self)
{
    int status = salvage_check(self);
    if (status == 0)
        plan_stage(&self->plan, STAGE_COPY);
    return status;
}

/* A copy that cannot fit is not begun, since it would fill the disk for hours. Deleted data may
 * make it much smaller than the tables. */
static int plan_all(struct salvage *self, unsigned scope)
{
    struct salvage_plan *plan = &self->plan;
    plan_stage(plan, STAGE_COPY);
    plan->scope = scope;
    for (plan->range_count = 0; plan->range_count < ROCKS_FAMILIES; plan->range_count++)
        plan->ranges[plan->range_count] = (struct key_range){.family = (uint8_t)plan->range_count};
    if (unlink(self->checkpoint) < 0 && errno != ENOENT)
        return -errno;
    struct rocks made;
    int status = remove_working(self->made);
    if (status == 0 && free_bytes(self) < database_bytes(self->work, ".sst") / 2)
        status = -ENOSPC;
    if (status == 0)
        status = rocks_open(&made, self->made, ROCKS_NEW, self->error, self->error_size);
    if (status == 0)
        rocks_close(&made);
    return status;
}

static int copy_planned(struct salvage *self, struct rocks *from)
{
    struct rocks to;
    int status = rocks_open(&to, self->made, ROCKS_TORN, self->error, self->error_size);
    if (status < 0)
        return status;
    int fd = open(self->planned, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) /* otherwise a restart begins again */
        close(fd);
    status = salvage_copy(self, from, &to);
    unlink(self->planned);
    rocks_close(&to);
    return status;
}

/* Copies from `work` to `made`. `scope` is the one to fall back on. */
static int copy_readable(struct salvage *self, unsigned scope)
{
    struct rocks from;
    struct salvage_plan *plan = &self->plan;
    int status = rocks_open(&from, self->work, ROCKS_DAMAGED, self->error, self->error_size);
    if (status < 0)
        return status;
    if ((plan->scope == SCOPE_REBUILT) != (scope == SCOPE_REBUILT))
        status = -EUCLEAN; /* the plan is for another source */
    else if (plan->stage == STAGE_CHECK)
        status = plan_ranges(self);
    if (status == 0)
        status = copy_planned(self, &from);
    if (status == -EUCLEAN && (status = plan_all(self, scope)) == 0)
        status = copy_planned(self, &from);
    rocks_close(&from);
    return status;
}

/* ---- the ways ---- */

static int copy_files(struct salvage *self)
{
    int status = remove_working(self->work);
    if (status == 0)
        status = database_copy(self->request->path, self->work);
    return status == 0 ? sst_repair(self->work) : status;
}

static int begin_anew(struct salvage *self)
{
    int status = copy_files(self);
    return status == 0 ? wal_repair(self->work) : status;
}

static int keep_work(struct salvage *self)
{
    int status = remove_working(self->made);
    return status == 0 && rename(self->work, self->made) < 0 ? -errno : status;
}

/* Returns true if the database opens with its whole log once CURRENT and the footers are restored. */
static bool repair_losslessly(struct salvage *self)
{
    return log_mark_proves(self->request->path) && copy_files(self) == 0 &&
           database_repair_current(self->work) == 0 && opens(self, ROCKS_OLD) == 0 &&
           keep_work(self) == 0;
}

static int rebuild_manifest(struct salvage *self)
{
    bool lost[ROCKS_FAMILIES] = {false}, any = false;
    progress_report(self->request->progress, "reading all tables to rebuild the MANIFEST");
    int status = begin_anew(self);
    if (status == 0)
        status = rocks_repair(self->work, lost, self->error, self->error_size);
    for (size_t i = 0; i < ROCKS_FAMILIES; i++)
        any = any || lost[i];
    if (status == 0 && any) {
        status = begin_anew(self);
        if (status == 0)
            status = rocks_add_families(self->work, lost, self->error, self->error_size);
        if (status == 0)
            status = rocks_repair(self->work, lost, self->error, self->error_size);
    }
    return status;
}

static int repair_with_loss(struct salvage *self)
{
    int status = begin_anew(self);
    if (status == 0)
        status = database_repair_current(self->work);
    if (status == 0 && !self->request->suspects_tables) {
        status = opens(self, ROCKS_SKIP_DAMAGE);
        if (status == 0)
            return keep_work(self);
    }
    if (status == 0 || status == -EUCLEAN)
        status = copy_readable(self, SCOPE_ALL);
    if (status == -EUCLEAN && (status = rebuild_manifest(self)) == 0)
        status = copy_readable(self, SCOPE_REBUILT);
    return status;
}

/* One step: a crash leaves the old or the new one in place, whole. */
static int take_place(const char *made, const char *path, const char *old)
{
    /* musl has no renameat2(). */
    if (rename(made, old) < 0 ||
        syscall(SYS_renameat2, AT_FDCWD, old, AT_FDCWD, path, RENAME_EXCHANGE) < 0)
        return -errno;
    return 0;
}

/* A checkpoint counts only for the same damaged database, and from STAGE_COPY on, only with the
 * database that it was filling. An earlier release leaves the checkpoint, but replaces `made`. */
static int load_plan(struct salvage *self)
{
    struct salvage_plan *plan = &self->plan;
    uint64_t fingerprint;
    int status = database_fingerprint(self->request->path, &fingerprint);
    if (status < 0)
        return status;
    bool is_valid = checkpoint_load(self->checkpoint, plan, sizeof *plan) &&
                    plan->fingerprint == fingerprint && plan->range_count <= RANGES_MAX &&
                    plan->hole_count <= RANGES_MAX &&
                    (plan->stage == STAGE_CHECK || access(self->planned, F_OK) == 0);
    if (is_valid) {
        progress_report(self->request->progress, "going on where the last start has stopped");
        return 0;
    }
    memset(plan, 0, sizeof *plan);
    plan->fingerprint = fingerprint;
    return unlink(self->checkpoint) < 0 && errno != ENOENT ? -errno : 0;
}

int salvage(const struct salvage_request *request, bool *ret_lossless, char *error,
            size_t error_size)
{
    struct salvage *self = base_alloc(sizeof *self);
    self->request = request;
    self->error = error;
    self->error_size = error_size;
    snprintf(self->work, sizeof self->work, "%s.work", request->path);
    snprintf(self->made, sizeof self->made, "%s.new", request->path);
    snprintf(self->checkpoint, sizeof self->checkpoint, "%s.salvage", request->path);
    snprintf(self->planned, sizeof self->planned, "%s.new/PLANNED", request->path);
    int status = load_plan(self);
    *ret_lossless = status == 0 && !request->suspects_tables && repair_losslessly(self);
    error[0] = '\0';
    if (status == 0 && !*ret_lossless)
        status = repair_with_loss(self);
    if (status == 0)
        status = take_place(self->made, request->path, request->old);
    if (status == 0 || self->plan.stage != STAGE_CHECK)
        unlink(self->checkpoint);
    remove_working(self->work);
    remove_working(self->made);
    if (status == -ENOSPC)
        explain_shortage(self);
    else if (status < 0 && error[0] == '\0')
        snprintf(error, error_size, "%s could not be copied: %s", request->path, strerror(-status));
    free(self);
    return status;
}
