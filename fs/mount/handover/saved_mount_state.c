/* Encodes and decodes the state that a mount passes to its next process; see saved_mount_state.h.
 */
#include "mount/handover/saved_mount_state.h"

#include "mount/fuse/process_handover_messages.h"

#include "base/byte_order.h"
#include "base/hash.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static const char magic[] = "toystore handover\n";
enum { FORMAT_AT = sizeof magic - 1, CHECKSUM_AT = FORMAT_AT + 4, HEAD_SIZE = CHECKSUM_AT + 8 };

static void launch_state(struct state_io *io, struct handover_launch *launch)
{
    struct state_group group = state_begin(io);
    state_text(io, &launch->executable);
    state_text(io, &launch->directory);
    state_text(io, &launch->config);
    state_text(io, &launch->mountpoint);
    state_text(io, &launch->data);
    state_require(io, launch->executable != NULL && launch->mountpoint != NULL);
    state_end(io, group);
}

static void member_state(struct state_io *io, struct handover_member *member)
{
    struct state_group group = state_begin(io);
    STATE_FIELD(io, member->id);
    STATE_FIELD(io, member->incarnation);
    state_op(io, &member->session);
    member->cluster = state_bytes(io, member->cluster);
    STATE_FIELD(io, member->protocol);
    STATE_FIELD(io, member->rpc_port);
    STATE_FIELD(io, member->gossip_port);
    size_t seed_count = state_count(io, member->seed_count);
    if (state_require(io, seed_count <= TOYSTORE_SEEDS_MAX))
        member->seed_count = seed_count;
    for (size_t i = 0; i < member->seed_count; i++) {
        state_text(io, &member->seeds[i]);
        state_require(io, member->seeds[i] != NULL);
    }
    STATE_FIELD(io, member->has_lost);
    STATE_FIELD(io, member->is_clean);
    state_end(io, group);
}

static bool are_requests(struct slice requests)
{
    while (wire_next_request(&requests).size > 0)
        continue;
    return requests.size == 0;
}

static void session_state(struct state_io *io, struct handover_session *session)
{
    struct state_group group = state_begin(io);
    session->init_request = state_bytes(io, session->init_request);
    session->init_reply = state_bytes(io, session->init_reply);
    STATE_FIELD(io, session->generation);
    STATE_FIELD(io, session->device);
    STATE_FIELD(io, session->asker);
    session->parked = state_bytes(io, session->parked);
    session->inode_numbers = state_bytes(io, session->inode_numbers);
    session->offsets = state_bytes(io, session->offsets);
    session->files = state_bytes(io, session->files);
    session->views = state_bytes(io, session->views);
    session->watches = state_bytes(io, session->watches);
    STATE_FIELD(io, session->top);
    state_require(io, are_requests(session->init_request) && are_requests(session->parked) &&
                          session->inode_numbers.size % sizeof(uint64_t) == 0 &&
                          session->offsets.size % sizeof(uint64_t) == 0);
    state_end(io, group);
}

static void whole_state(struct state_io *io, struct handover_state *state)
{
    struct state_group group = state_begin(io);
    launch_state(io, &state->launch);
    member_state(io, &state->member);
    session_state(io, &state->session);
    STATE_FIELD(io, state->has_marker);
    STATE_FIELD(io, state->has_namespace);
    STATE_FIELD(io, state->has_oom_score);
    STATE_FIELD(io, state->oom_score);
    state_end(io, group);
}

static uint64_t checksum_of(struct slice bytes)
{
    return hash64(slice_of(bytes.data + HEAD_SIZE, bytes.size - HEAD_SIZE));
}

void handover_state_encode(struct handover_state *state, struct buf *out)
{
    assert(out->size == 0);
    buf_append(out, magic, FORMAT_AT);
    append_le(out, HANDOVER_FORMAT, CHECKSUM_AT - FORMAT_AT);
    append_le(out, 0, HEAD_SIZE - CHECKSUM_AT);
    whole_state(&(struct state_io){.out = out}, state);
    store_le(out->blob->data + CHECKSUM_AT, checksum_of(buf_slice(out)), HEAD_SIZE - CHECKSUM_AT);
}

int handover_state_decode(struct slice bytes, struct handover_state *ret)
{
    if (bytes.size < HEAD_SIZE || memcmp(bytes.data, magic, FORMAT_AT) != 0)
        return -EBADMSG;
    if (load_le(bytes.data + FORMAT_AT, CHECKSUM_AT - FORMAT_AT) != HANDOVER_FORMAT)
        return -EPROTO;
    if (load_le(bytes.data + CHECKSUM_AT, HEAD_SIZE - CHECKSUM_AT) != checksum_of(bytes))
        return -EBADMSG;
    struct state_io io = {.in = slice_of(bytes.data + HEAD_SIZE, bytes.size - HEAD_SIZE)};
    whole_state(&io, ret);
    return io.has_failed ? -EBADMSG : 0;
}

void handover_state_free(struct handover_state *state)
{
    free(state->launch.executable);
    free(state->launch.directory);
    free(state->launch.config);
    free(state->launch.mountpoint);
    free(state->launch.data);
    for (size_t i = 0; i < state->member.seed_count; i++)
        free(state->member.seeds[i]);
    *state = (struct handover_state){0};
}

int handover_file_new(struct slice bytes)
{
    int file = memfd_create("toystore handover", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (file < 0)
        return -errno;
    ssize_t written = 0;
    for (size_t at = 0; at < bytes.size && written >= 0; at += (size_t)written)
        written = pwrite(file, bytes.data + at, bytes.size - at, (off_t)at);
    /* A new executable cannot spoil the state for the fallback. */
    if (written >= 0 && fcntl(file, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE) == 0)
        return file;
    int error = -errno;
    close(file);
    return error;
}
