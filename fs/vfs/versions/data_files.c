/* versions_read_entries(): lists all data files of a versioned object; see data_files.h. */
#include "vfs/versions/data_files.h"

#include "vfs/versions/object_key_call_state.h"

struct entries_call {
    struct key_state state;
    struct version_history *history;
};

static void entries_on_read(struct key_state *state, int error)
{
    if (error == 0) {
        for (size_t i = 0; i < state->list.count; i++)
            state->list.entries[i].state = ENTRY_STORED;
        version_history_of_list(&state->list, &state->file,
                                container_of(state, struct entries_call, state)->history);
        state->call.result.version = state->file.identity;
    }
    vfs_finish(&state->call, error);
}

static void entries_start(struct vfs_call *call)
{
    key_state_read(container_of(call, struct key_state, call), entries_on_read);
}

void versions_read_entries(struct vfs_node *bucket, const char *key, struct version_history *ret,
                           vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = key_state_release};
    struct entries_call *read = base_alloc(sizeof *read);
    key_state_init(&read->state, &kind, bucket, key, done, arg);
    *ret = (struct version_history){0};
    read->history = ret;
    vfs_call_start(&read->state.call, entries_start);
}
