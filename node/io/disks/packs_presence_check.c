/* packs_presence_check: answers body_check(). An entry in the index is no proof of a body, so each
 * check compares the stamp of the pack's file: on the loop if the kernel has it cached, and
 * otherwise on a thread. If the stamp differs, or the pack is in doubt already, the body itself is
 * read. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "io/disks/packs.h"

struct confirmation {
    struct job job;
    struct request *request; /* the request to answer; NULL once it has been answered */
    struct disk *disk;
    struct shared_fd *dir;
    struct pack_name name;
    struct place place;
    struct blob *key;
    struct pack_watch watch;
    bool reads, syncs;
    int status, sync_status;
};

static void confirm_run(struct job *job)
{
    struct confirmation *confirm = container_of(job, struct confirmation, job);
    confirm->watch.before = pack_stamp_at(&confirm->name);
    confirm->reads = confirm->reads || !pack_watch_matches(&confirm->watch);
    if (!confirm->reads)
        return;
    int fd = pack_open(&confirm->name, O_RDONLY);
    confirm->status = fd;
    if (fd < 0)
        return;
    struct blob *body = blob_new(confirm->place.size);
    confirm->status =
        pack_read_body(&confirm->name, fd, confirm->place.offset, blob_slice(confirm->key), body);
    if (confirm->status == 0 && confirm->syncs) /* a file that was copied here may be unsynced */
        confirm->sync_status = pack_sync(&confirm->name, fd, true);
    blob_unref(&body);
    close(fd);
}

static void confirm_end(struct confirmation *confirm, struct request *request)
{
    struct disk *disk = confirm->disk;
    struct pack *pack = pack_find(disk, confirm->place.pack);
    request_detach(request);
    if (confirm->job.cancelled || confirm->dir != disk->dir || pack == NULL) {
        read_begin(request);
        return;
    }
    pack_compare(pack, &confirm->watch);
    if (read_error_is_passing(confirm->status) || confirm->sync_status < 0) {
        if (confirm->sync_status < 0) {
            disk_suspect(disk);
            disk_note_write_error(disk, confirm->sync_status);
        }
        request_finish(request, -EBUSY);
        return;
    }
    bool is_doubted_since = !confirm->reads && pack->doubt != DOUBT_NONE;
    bool has_moved = confirm->status < 0 && body_note_read(disk, blob_slice(confirm->key),
                                                           &confirm->place, confirm->status) == 1;
    if (is_doubted_since || has_moved)
        read_begin(request);
    else
        request_finish(request, confirm->status == 0 ? 0 : -ENODATA);
}

static void confirm_on_done(struct job *job)
{
    struct confirmation *confirm = container_of(job, struct confirmation, job);
    struct disk *disk = confirm->disk;
    if (confirm->request != NULL)
        confirm_end(confirm, confirm->request);
    shared_fd_unref(disk, &confirm->dir);
    blob_unref(&confirm->key);
    free(confirm);
    if (!list_empty(&disk->doubted)) {
        disk_advance(disk);
        stages_dispatch(disk->packs);
    }
}

/* The replica's pool of operations bounds these jobs. Refusing one would make a body that is there
 * look missing. */
static void confirm_on_thread(struct request *request, struct pack *pack)
{
    struct disk *disk = pack->disk;
    struct confirmation *confirm = base_alloc(sizeof *confirm);
    *confirm = (struct confirmation){.job = {.run = confirm_run, .done = confirm_on_done},
                                     .request = request,
                                     .disk = disk,
                                     .dir = shared_fd_ref(disk->dir),
                                     .name = pack_name_of(disk, disk->dir, pack->number),
                                     .place = request->place,
                                     .key = blob_ref(request->key),
                                     .watch = pack_watch(pack),
                                     .reads = pack->doubt != DOUBT_NONE ||
                                              (!pack->is_compared && pack->tidying),
                                     .syncs = (request->flags & BODY_DURABLE) != 0 &&
                                              pack->revalidation.state != REVALIDATION_READING};
    request->job_link = &confirm->request;
    list_push_back(&disk->reads, &request->link);
    lane_submit(disk->lanes[LANE_READ], &confirm->job, JOB_CLIENT);
}

void confirm_begin(struct request *request, struct disk *disk)
{
    if (!disk_is_online(disk)) {
        request_finish(request, disk_state(disk) == DISK_FAILED ? -ENODEV : -ENXIO);
        return;
    }
    if (request->place.state != PLACE_GOOD) {
        request_finish(request, -ENODATA);
        return;
    }
    struct pack *pack = pack_ensure(disk, request->place.pack);
    if ((request->flags & (BODY_DURABLE | BODY_BACKGROUND)) == BODY_DURABLE)
        serial_await(disk);
    if (!pack_has_synced(pack, request->place.offset) &&
        (pack->state == PACK_UNVERIFIED || (request->flags & BODY_DURABLE) != 0))
        pack_wait(pack, request);
    else if (pack_compare_cached(pack))
        request_finish(request, 0);
    else
        confirm_on_thread(request, pack);
}
