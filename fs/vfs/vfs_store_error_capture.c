/* Wraps the store backend for the file layer of a vfs. The file layer reduces every failure to an
 * errno, so this face notes the status and message on the way, and which answers came without a
 * quorum. It also applies the caller's timeout and quorum settings. */
#include "rules/request_flags.h"
#include "vfs/vfs_priv.h"

#include <stdio.h>
#include <stdlib.h>

struct forwarded {
    struct vfs *vfs;
    toystore_done_fn *done;
    void *arg;
    enum toystore_request_type type;
};

/* Returns true if `status` is a real failure, rather than OK or an outcome that the file layer
 * expects and handles itself, such as NOT_FOUND or CONFLICT. */
static bool is_failure(enum toystore_status status)
{
    return status != TOYSTORE_OK && status != TOYSTORE_NOT_FOUND && status != TOYSTORE_CONFLICT &&
           status != TOYSTORE_TOO_LATE && status != TOYSTORE_RETIRED;
}

static void note_failure(struct vfs *vfs, const struct toystore_result *result)
{
    int error = error_of(result);
    bool has_message = result->message && result->message[0];
    bool cluster = error == -EIO || error == -ETIMEDOUT || error == -ENOSPC;
    bool has_remedy = has_message && strstr(result->message, "see toystore ") != NULL;
    vfs->marks.failures++;
    vfs->failure = result->status;
    snprintf(vfs->failure_text, sizeof vfs->failure_text, "%s%s",
             has_message ? result->message : toystore_status_meaning(result->status),
             cluster && !has_remedy ? "; see toystore status" : "");
}

static void on_result(void *arg, const struct toystore_result *result)
{
    struct forwarded forwarded = *(struct forwarded *)arg;
    free(arg);
    /* After a failed Link the file layer copies the bytes, and only that can fail the call. A
     * sorted listing that is not supported has a fallback too. */
    bool has_fallback =
        forwarded.type == TOYSTORE_LINK ||
        (forwarded.type == TOYSTORE_LIST_SORTED && result->status == TOYSTORE_NO_METHOD);
    if (is_failure(result->status) && !has_fallback)
        note_failure(forwarded.vfs, result);
    else if (result->sloppy && forwarded.type == TOYSTORE_PUT)
        forwarded.vfs->marks.sloppy_puts += result->status == TOYSTORE_OK;
    else if (result->sloppy)
        forwarded.vfs->marks.sloppy_reads++;
    forwarded.done(forwarded.arg, result);
}

static const struct store_face *inner(void *arg)
{
    return &((struct vfs *)arg)->config.face;
}

const struct store_face *vfs_face(const struct vfs *vfs)
{
    return &vfs->config.face;
}

static int face_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                       void *done_arg)
{
    struct vfs *vfs = arg;
    struct toystore_request limited = *request;
    bool waits_for_disks = request->durable || request->type == TOYSTORE_SYNC;
    if (vfs->timeout_ms != 0 && vfs->large_files == 0 && !waits_for_disks &&
        limited.deadline_ms > vfs->timeout_ms)
        limited.deadline_ms = vfs->timeout_ms;
    if (request->type == TOYSTORE_PUT || request->type == TOYSTORE_STORE ||
        request->type == TOYSTORE_LINK)
        limited.w = vfs->config.w;
    if (request->type == TOYSTORE_PUT && request->change != TOYSTORE_TOUCH)
        limited.durable = request->durable || vfs->config.durable;
    if (vfs->skips_prefetch && (request->type == TOYSTORE_GET || request->type == TOYSTORE_STAT))
        limited.attributes.flags |= GET_NO_PREFETCH;
    if (request->strict == 0)
        limited.strict = vfs->config.strict;
    struct forwarded *forwarded = base_alloc(sizeof *forwarded);
    *forwarded = (struct forwarded){vfs, done, done_arg, request->type};
    int error = inner(vfs)->submit(inner(vfs)->arg, &limited, on_result, forwarded);
    if (error < 0)
        free(forwarded);
    return error;
}

static struct toystore_op face_op_new(void *arg)
{
    return inner(arg)->op_new(inner(arg)->arg);
}

static uint64_t face_after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg)
{
    return inner(arg)->after(inner(arg)->arg, ms, fire, fire_arg);
}

static void face_cancel(void *arg, uint64_t timer)
{
    inner(arg)->cancel(inner(arg)->arg, timer);
}

static uint64_t face_now_ns(void *arg)
{
    return inner(arg)->now_ns(inner(arg)->arg);
}

static int64_t face_wall_ns(void *arg)
{
    return inner(arg)->wall_ns(inner(arg)->arg);
}

static unsigned face_protocol(void *arg)
{
    return inner(arg)->protocol(inner(arg)->arg);
}

static bool face_majority(void *arg)
{
    return inner(arg)->majority(inner(arg)->arg);
}

static bool face_degraded(void *arg)
{
    return inner(arg)->degraded(inner(arg)->arg);
}

static struct transfer_queues *face_transfers(void *arg)
{
    return inner(arg)->transfers(inner(arg)->arg);
}

struct store_face vfs_store_face(struct vfs *vfs)
{
    return (struct store_face){.arg = vfs,
                               .submit = face_submit,
                               .op_new = face_op_new,
                               .after = face_after,
                               .cancel = face_cancel,
                               .now_ns = face_now_ns,
                               .wall_ns = face_wall_ns,
                               .protocol = inner(vfs)->protocol ? face_protocol : NULL,
                               .majority = inner(vfs)->majority ? face_majority : NULL,
                               .degraded = inner(vfs)->degraded ? face_degraded : NULL,
                               .transfers = inner(vfs)->transfers ? face_transfers : NULL,
                               .memory = inner(vfs)->memory,
                               .leftovers = inner(vfs)->leftovers,
                               .announcer = inner(vfs)->announcer,
                               .census = inner(vfs)->census};
}
