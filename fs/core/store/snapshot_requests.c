/* snapshot_requests: see snapshot_requests.h. */
#include "fs/core/store/snapshot_requests.h"

struct toystore_request snapshot_request_of(const struct snapshot_request *message,
                                            struct buf *value)
{
    snapshot_request_encode(value, message);
    return (struct toystore_request){.type = TOYSTORE_SNAPSHOT,
                                     .value = slice_to_public(buf_slice(value))};
}

static int submit(const struct store_face *face, enum snapshot_action action, uint64_t time_us,
                  toystore_done_fn *done, void *arg)
{
    struct buf value = {0};
    struct toystore_request request = snapshot_request_of(
        &(struct snapshot_request){.action = action, .time_us = time_us}, &value);
    int error = face->submit(face->arg, &request, done, arg);
    buf_free(&value);
    return error;
}

int snapshot_hold(const struct store_face *face, uint64_t time_us, toystore_done_fn *done,
                  void *arg)
{
    return submit(face, SNAPSHOT_HOLD, time_us, done, arg);
}

static void unhold_on_result(void *arg, const struct toystore_result *result)
{
    (void)arg, (void)result; /* the node removes the hold as soon as it can */
}

void snapshot_unhold(const struct store_face *face, uint64_t time_us)
{
    submit(face, SNAPSHOT_UNHOLD, time_us, unhold_on_result, NULL);
}
