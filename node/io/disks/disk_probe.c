/* disk_probe: takes disks online and offline. Each tick, a job checks each disk's directory (see
 * disk_check.h). A disk is recognized by the number in its DISK file, so disks may change paths. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/name_quoting.h"
#include "base/clock.h"
#include "io/disks/disk_check.h"
#include "io/disks/packs.h"

struct probe {
    struct job job;
    struct disk *disk;
    struct shared_fd *dir; /* the disk's directory, if the disk was online */
    struct disk_check check;
    struct attempt index_reads;
};

/* ---- write errors ---- */

void disk_note_write_error(struct disk *disk, int status)
{
    if (read_error_is_passing(status) || status == -ENOENT) /* the pack's file was deleted */
        return;
    disk->syncs_each_write = true;
    if (write_health_note_error(&disk->write_health, status))
        disk->packs->host.changed(disk->packs->host.arg);
}

static void note_trial(struct disk *disk, const struct disk_check *check)
{
    struct packs *packs = disk->packs;
    if (!check->has_tried || read_error_is_passing(check->trial_status))
        return;
    if (check->trial_status < 0 && disk->write_health.error == 0)
        disk_note_write_error(disk, check->trial_status);
    if (!write_health_note_trial(&disk->write_health, check->trial_status,
                                 packs_tick_ms(&packs->bodies)))
        return;
    packs_log(packs, 2, "disk %s: writes work again", disk->path);
    packs->host.changed(packs->host.arg);
}

/* ---- going offline ---- */

void disk_suspect(struct disk *disk)
{
    if (disk->health == HEALTH_GOOD)
        disk->health = HEALTH_SUSPECT;
}

void disk_release(struct disk *disk, enum disk_health at_best)
{
    assert(at_best <= HEALTH_READ_ONLY);
    bool was_online = disk_is_online(disk);
    if (disk->health > at_best)
        disk->health = at_best;
    if (!was_online)
        return;
    shared_fd_unref(disk, &disk->dir);
    disk->absent_since_ms = monotonic_ms();
    disk->scrub.asked = false;
    lane_cancel(disk->lanes[LANE_READ]);
    lane_cancel(disk->lanes[LANE_WRITE]);
    LIST_ITEMS (struct pack, pack, &disk->untidy, untidy) {
        pack->must_sweep = pack->must_sweep || pack->freed_count > 0;
        pack->sweep_generation = disk->packs->generation;
        pack->freed_count = 0;
    }
    disk->packs->host.want_sync(disk->packs->host.arg);
    LIST_EACH(link, &disk->unstable)
    pack_distrust(container_of(link, struct pack, unstable));
    while (!list_empty(&disk->writes))
        stage_again(container_of(disk->writes.next, struct request, link), disk, -EIO);
}

void disk_fail(struct disk *disk, enum disk_health at_best, const char *what, int status)
{
    char problem[sizeof disk->problem];
    snprintf(problem, sizeof problem, "%s%s%s", what, status < 0 ? ": " : "",
             status < 0 ? strerror(-status) : "");
    if (strcmp(problem, disk->problem) != 0) {
        memcpy(disk->problem, problem, sizeof problem);
        packs_log(disk->packs, 1, "disk %s is absent: %s", disk->path, problem);
        disk->packs->host.changed(disk->packs->host.arg);
    }
    disk_release(disk, at_best);
    while (disk->health == HEALTH_UNREADABLE && !list_empty(&disk->reads)) {
        struct request *request = container_of(disk->reads.next, struct request, link);
        request_finish(request, request->kind == BODY_CHECK ? -ENXIO : -ENODATA);
    }
}

static const char *remedy_for(int error)
{
    if (error == -EACCES)
        return ". Mount the disk, and chown it to the node's user";
    if (error == -EROFS)
        return ". Check the mount; the service needs ReadWritePaths=, see toystored(8)";
    return "";
}

/* Returns true for the errors of a dead device, which no change of the options would cure. */
static bool is_device_error(int error)
{
    return error == -EIO || error == -ENXIO || error == -ENODEV || error == -ENOTCONN ||
           error == -EUCLEAN || error == -EBADMSG;
}

static void describe(const struct disk_check *check, char *text, size_t size)
{
    static const char unmounted[] = "it is not mounted, or has lost its file DISK. Mount it; or, "
                                    "if it is a new and empty disk, create the file NEW in it";
    static const char *const texts[] = {
        [CHECKED_UNMOUNTED] = unmounted,
        [CHECKED_OCCUPIED] = "the directory holds other files; use an empty one",
        [CHECKED_CORRUPT] = "its file DISK is corrupt",
        [CHECKED_TOO_NEW] = "it was written by a newer toystore; install that version again",
        [CHECKED_LOCKED] = "it is in use by another process, or under another path",
        [CHECKED_UNREADABLE] = "it cannot be read",
        [CHECKED_UNWRITABLE] = "it cannot be written"};
    if (check->is_data && check->result == CHECKED_UNMOUNTED) /* which has no file DISK */
        snprintf(text, size, "the directory is gone");
    else if (check->result == CHECKED_FOREIGN)
        snprintf(text, size,
                 "it belongs to the node \"%s\" (id %016llx) of the cluster \"%s\"; use it with "
                 "that node's --data, or empty it",
                 check->found.node, (unsigned long long)check->found.owner, check->found.cluster);
    else
        snprintf(text, size, "%s%s%s%s", texts[check->result], check->error < 0 ? ": " : "",
                 check->error < 0 ? strerror(-check->error) : "", remedy_for(check->error));
}

static void log_label_command(struct disk *disk)
{
    struct disk_label label = disk->packs->label;
    packs_log(disk->packs, 1,
              "if %s still holds the same disk, recreate its file DISK: printf 'toystore disk "
              "1\\nid %016llx-%08x\\ncluster %%s\\nnode %%s\\n' %s %s >%s/DISK",
              disk->path, (unsigned long long)label.owner, (unsigned)disk->number,
              quote_shell(label.cluster), quote_shell(label.node), quote_shell(disk->path));
}

/* Handles a failed check of a disk: marks the disk absent and logs why, because a known disk that
 * fails must not stop the node. At startup, a mistake in the --disk options is instead recorded as
 * a refusal to start. */
static void check_failed(struct disk *disk, const struct disk_check *check)
{
    struct packs *packs = disk->packs;
    char text[320];
    describe(check, text, sizeof text);
    bool is_mistake = (check->is_fresh && !is_device_error(check->error)) ||
                      check->result == CHECKED_FOREIGN || check->result == CHECKED_LOCKED ||
                      check->result == CHECKED_TOO_NEW;
    if (packs->state == PACKS_STARTING && is_mistake) {
        packs->refusal = check->error < 0 ? check->error : -EPROTO;
        snprintf(packs->refusal_text, sizeof packs->refusal_text, "--disk %s: %s", disk->path,
                 text);
        return;
    }
    /* Once this device is unmounted, the empty directory below it must not become a disk. */
    if (disk->option == OPTION_FRESH && is_device_error(check->error))
        disk->option = OPTION_KNOWN;
    bool is_news = strncmp(text, disk->problem, sizeof disk->problem - 1) != 0;
    bool is_readable =
        check->result == CHECKED_UNWRITABLE &&
        (check->is_data || (disk->number != 0 && check->found.number == disk->number));
    if (is_readable && disk->health == HEALTH_UNREADABLE)
        disk->health = HEALTH_READ_ONLY;
    disk_fail(disk, is_readable ? HEALTH_READ_ONLY : HEALTH_UNREADABLE, text, 0);
    if (is_news && disk->number > DATA_DISK &&
        (check->result == CHECKED_CORRUPT || check->result == CHECKED_UNMOUNTED))
        log_label_command(disk);
}

/* ---- going online ---- */

/* Swaps the paths and configuration of two disks, and saves both, after `disk` has been found at
 * the path of `other`. */
static void exchange_paths(struct disk *disk, struct disk *other)
{
    assert(!disk_is_online(disk) && !disk_is_online(other) && disk_is_configured(other));
    char *path = disk->path;
    disk->path = other->path;
    other->path = path;
    other->option = disk->option;
    other->health = HEALTH_UNREADABLE;
    disk->option = OPTION_KNOWN;
    if (!disk_is_configured(other))
        snprintf(other->problem, sizeof other->problem, DISK_WAS_REPLACED);
    disk_save(other);
    disk_save(disk);
}

/* Records that the disk with this number is now at the path of `at`, and returns it. An unknown
 * disk is added to the table. Returns NULL if the disk is already online, or if the table is
 * full. */
static struct disk *identify(struct disk *at, uint32_t number, bool is_new)
{
    struct disk *disk = disk_by_number(at->packs, number);
    if (disk != NULL) {
        if (disk != at && !disk_is_online(disk))
            exchange_paths(disk, at);
        return !disk_is_online(disk) ? disk : NULL;
    }
    disk = at->number == 0 ? at : disk_add(at->packs, number, at->path);
    if (disk == NULL)
        return NULL;
    if (disk != at) {
        at->option = OPTION_REPLACED;
        at->health = HEALTH_UNREADABLE;
        snprintf(at->problem, sizeof at->problem, DISK_WAS_REPLACED);
        disk_save(at);
    }
    disk->number = number;
    disk->option = OPTION_KNOWN;
    disk->must_list = !is_new;
    disk_save(disk);
    if (is_new)
        packs_log(disk->packs, 2, "disk %s is new, and takes chunks", disk->path);
    return disk;
}

static void go_online(struct disk *at, struct disk_check *check)
{
    struct disk *disk = check->is_data ? at
                                       : identify(at, check->found.number,
                                                  check->found.number == check->label.number);
    if (disk == NULL) {
        check->result = CHECKED_LOCKED;
        check_failed(at, check);
        return;
    }
    assert(!disk_is_online(disk) && (check->is_data || disk->option == OPTION_KNOWN));
    if (disk->problem[0] != '\0')
        packs_log(disk->packs, 2, "disk %s is back", disk->path);
    if ((check->renewed || disk->drain.is_implied) && disk->drain.state != DRAIN_OFF) {
        disk->drain = (struct drain){.moving = disk->drain.moving};
        disk_save(disk);
    }
    disk->dir = shared_fd_new(check->fd, disk->path);
    disk->health = HEALTH_GOOD;
    check->fd = -1;
    disk->problem[0] = '\0';
    disk->device = check->device;
    disk->inode = check->inode;
    disk->space = check->space;
    disk->can_read_cached = check->can_read_cached;
    disk->cannot_punch = check->cannot_punch;
    disk->frees_whole_extents = check->frees_whole_extents;
    serial_compare(disk, check->serial, check->has_packs);
    revalidation_restart(disk);
    revalidation_patrol(disk);
    disk_advance(disk);
}

static struct disk *configured_at(struct packs *packs, const char *path)
{
    for (size_t i = 1; i < packs->disk_count; i++)
        if (disk_is_configured(packs->disks[i]) && strcmp(packs->disks[i]->path, path) == 0)
            return packs->disks[i];
    return NULL;
}

static void offline_on_checked(struct disk *disk, struct disk_check *check)
{
    /* Another probe may have exchanged the paths meanwhile. */
    struct disk *at = check->is_data ? disk : configured_at(disk->packs, check->path);
    if (at == NULL || disk_is_online(at))
        return;
    if (check->result == CHECKED_OURS) {
        go_online(at, check);
    } else if (check->result == CHECKED_NEW) {
        at->device = check->device;
        at->space = check->space;
        if (at->number != 0)
            disk_fail(at, HEALTH_READ_ONLY, DISK_WAS_REPLACED, 0);
    } else if (check->purpose != CHECK_RENEW) {
        check_failed(at, check);
    }
}

static void online_on_checked(struct disk *disk, struct disk_check *check)
{
    bool same = check->device == disk->device && check->inode == disk->inode &&
                (check->is_data || check->found.number == disk->number);
    if (check->result == CHECKED_OURS && !same) {
        disk_fail(disk, HEALTH_UNREADABLE, "another directory has taken its place", 0);
    } else if (check->result != CHECKED_OURS) {
        if (!read_error_is_passing(check->error))
            check_failed(disk, check);
    } else {
        disk->space = check->space;
    }
}

/* A disk that no --disk option names any more may have the only copy of a body. While it is still
 * at its last path, it is read and drained, but never written to. */
static void dropped_on_checked(struct disk *disk, const struct disk_check *check)
{
    if (!disk_is_dropped(disk) || strcmp(disk->path, check->path) != 0 ||
        read_error_is_passing(check->error))
        return;
    assert(!disk_is_online(disk));
    bool is_readable = check->result == CHECKED_OURS && check->found.number == disk->number;
    if (is_readable == (disk->health == HEALTH_READ_ONLY))
        return;
    if (!is_readable) {
        disk_fail(disk, HEALTH_UNREADABLE, "no --disk option names it", 0);
        return;
    }
    disk->health = HEALTH_READ_ONLY;
    disk->problem[0] = '\0';
    disk->space = check->space;
    disk->drain.state = DRAIN_ON;
    disk->drain.is_implied = true;
    packs_log(disk->packs, 1,
              "no --disk option names %s, which still has %llu chunks; it is being drained, so "
              "leave it mounted while toystore disks lists it",
              disk->path, (unsigned long long)disk->bodies);
}

/* ---- the job ---- */

static void probe_run(struct job *job)
{
    disk_check(&container_of(job, struct probe, job)->check);
}

static void probe_on_done(struct job *job);

static void probe_on_serial_read(struct attempt *reads)
{
    probe_on_done(&container_of(reads, struct probe, index_reads)->job);
}

/* Reads the row that a disk needs to come online. Returns false if a thread has to fetch it. */
static bool probe_read_serial(struct probe *probe)
{
    struct packs *packs = probe->disk->packs;
    probe->index_reads.rows.keeps_hits = true;
    attempt_begin(&probe->index_reads, packs->host.readers, JOB_CLIENT, probe_on_serial_read);
    serial_stored(packs, probe->check.is_data ? DATA_DISK : probe->check.found.number);
    return attempt_end(&probe->index_reads);
}

static void probe_on_done(struct job *job)
{
    struct probe *probe = container_of(job, struct probe, job);
    struct disk *disk = probe->disk;
    if (probe->dir == NULL && disk->packs->state != PACKS_CLOSED && !probe_read_serial(probe))
        return;
    disk_work_end(disk, WORK_PROBE);
    if (!job->cancelled && disk->packs->state != PACKS_CLOSED) {
        note_trial(disk, &probe->check);
        if (probe->dir == NULL && probe->check.purpose == CHECK_ONLINE)
            dropped_on_checked(disk, &probe->check);
        else if (probe->dir == NULL)
            offline_on_checked(disk, &probe->check);
        else if (probe->dir == disk->dir)
            online_on_checked(disk, &probe->check);
        stages_dispatch(disk->packs);
    }
    struct shared_fd *unused = shared_fd_new(probe->check.fd, "");
    shared_fd_unref(disk, &unused);
    shared_fd_unref(disk, &probe->dir);
    attempt_release(&probe->index_reads);
    free(probe->check.path);
    free(probe);
}

static enum check_purpose purpose_of(const struct disk *disk)
{
    if (disk_is_online(disk))
        return disk->health == HEALTH_SUSPECT || disk->write_health.error != 0 ? CHECK_SUSPECT
                                                                               : CHECK_ONLINE;
    if (disk_is_dropped(disk))
        return CHECK_ONLINE; /* which neither writes nor locks */
    if (disk->packs->state == PACKS_STARTING)
        return CHECK_START;
    return disk->drain.state == DRAIN_DONE ? CHECK_RENEW : CHECK_RETURN;
}

void disk_probe(struct disk *disk)
{
    struct packs *packs = disk->packs;
    enum check_purpose purpose = purpose_of(disk);
    bool is_data = disk->number == DATA_DISK;
    if (disk_runs(disk, WORK_PROBE) ||
        (is_data ? purpose == CHECK_ONLINE || purpose == CHECK_RENEW
                 : !disk_is_configured(disk) &&
                       (!disk_is_dropped(disk) || disk->option == OPTION_REPLACED)))
        return;
    struct probe *probe = base_alloc(sizeof *probe);
    *probe = (struct probe){.job = {.run = probe_run, .done = probe_on_done},
                            .disk = disk,
                            .dir = disk_is_online(disk) ? shared_fd_ref(disk->dir) : NULL,
                            .check = {.path = base_string(slice_str(disk->path)),
                                      .purpose = purpose,
                                      .is_data = is_data,
                                      .is_fresh = disk->option == OPTION_FRESH,
                                      .is_failing = disk->write_health.error != 0,
                                      .label = packs->label,
                                      .mounts = packs->mounts,
                                      .fd = -1}};
    /* Random, so that a disk which this node has forgotten is not taken for a later one. */
    do
        probe->check.label.number = (uint32_t)prng_next(&packs->prng);
    while (probe->check.label.number <= DATA_DISK ||
           disk_by_number(packs, probe->check.label.number));
    disk_work_begin(disk, WORK_PROBE);
    if (disk->health == HEALTH_SUSPECT) /* a failure from now on needs another test */
        disk->health = HEALTH_GOOD;
    lane_submit(disk->lanes[LANE_CHORE], &probe->job, JOB_CLIENT);
}
