/* process_handover_messages: see process_handover_messages.h. Parked requests are not aligned, so
 * headers are copied. */
#include "mount/fuse/process_handover_messages.h"
#include "mount/fuse/fuse_wire.h"

#include <linux/fuse.h>
#include <stdio.h>

/* Copies `size` bytes at `offset` of the request. Returns false if it is too short. */
static bool copy_part(struct slice request, size_t offset, void *ret, size_t size)
{
    if (request.size < offset + size)
        return false;
    memcpy(ret, request.data + offset, size);
    return true;
}

bool wire_asks_for_handover(struct slice request, uint64_t *ret_unique, uint32_t *ret_uid)
{
    struct fuse_in_header header;
    struct fuse_ioctl_in body;
    if (!copy_part(request, 0, &header, sizeof header) || header.opcode != FUSE_IOCTL ||
        !copy_part(request, sizeof header, &body, sizeof body) ||
        body.cmd != (uint32_t)HANDOVER_IOCTL)
        return false;
    *ret_unique = header.unique;
    *ret_uid = header.uid;
    return true;
}

void wire_answer_handover(struct buf *out, uint64_t unique, bool has_failed, const char *message)
{
    struct handover_answer answer = {{0}};
    struct fuse_ioctl_out body = {.result = has_failed};
    struct fuse_out_header header = {.len = sizeof header + sizeof body + sizeof answer,
                                     .unique = unique};
    snprintf(answer.message, sizeof answer.message, "%s", message);
    buf_append(out, &header, sizeof header);
    buf_append(out, &body, sizeof body);
    buf_append(out, &answer, sizeof answer);
}

struct slice wire_next_request(struct slice *requests)
{
    struct fuse_in_header header;
    if (!copy_part(*requests, 0, &header, sizeof header) || header.len < sizeof header ||
        header.len > requests->size)
        return slice_of(NULL, 0);
    struct slice first = slice_of(requests->data, header.len);
    *requests = slice_of(requests->data + header.len, requests->size - header.len);
    return first;
}

bool wire_may_park(struct slice request, struct slice parked)
{
    struct fuse_in_header header;
    struct fuse_interrupt_in interrupt;
    if (!copy_part(request, 0, &header, sizeof header))
        return false;
    if (header.opcode != FUSE_INTERRUPT ||
        !copy_part(request, sizeof header, &interrupt, sizeof interrupt))
        return protocol_effect(&header, sizeof header) == PROTOCOL_LOCKS;
    while (copy_part(wire_next_request(&parked), 0, &header, sizeof header))
        if (header.unique == interrupt.unique)
            return true;
    return false;
}
