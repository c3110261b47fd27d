/* non_member_client_sessions: tracks which files of each command have chunks that no file record
 * has followed yet; see non_member_client_sessions.h. session.c stores the list of commands, so
 * that a restart retires them. */
#include "core/retire/non_member_client_sessions.h"

#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "rules/key.h"

#include <stdlib.h>

/* Beyond this many files with unpublished chunks, a command is retired in any case. */
enum { COMMAND_FILES_MAX = 4096 };

struct command {
    uint64_t conn;
    uint64_t stores; /* chunks and pages that the command has sent so far */
    size_t storing;  /* stores of chunks and pages that are in progress */
    /* File id -> the value of `stores` after the file's last chunk or page. */
    struct map unpublished;
    bool overflowed;
};

static struct slice file_key(char text[OP_TEXT_SIZE + 1], const struct op_id *file)
{
    op_text(text, file);
    return slice_of(text, OP_TEXT_SIZE);
}

static void command_free(struct command *command)
{
    map_free_with_values(&command->unpublished);
    free(command);
}

static void note_store(struct core *core, const struct rpc_request *origin,
                       const struct op_id *file)
{
    char text[OP_TEXT_SIZE + 1];
    struct command *command = map_get(&core->retire->commands, session_slice(&origin->session));
    if (command == NULL) {
        command = base_alloc(sizeof *command);
        map_put(&core->retire->commands, session_slice(&origin->session), command);
        session_save(core);
        retire_wake(core);
    }
    command->conn = origin->origin.conn;
    command->stores++;
    command->storing++;
    uint64_t *last = map_get(&command->unpublished, file_key(text, file));
    if (last == NULL && command->unpublished.count == COMMAND_FILES_MAX) {
        command->overflowed = true;
        return;
    }
    if (last == NULL) {
        last = base_alloc(sizeof *last);
        map_put(&command->unpublished, file_key(text, file), last);
    }
    *last = command->stores;
}

struct command_request commands_on_request(struct core *core, const struct rpc_request *origin,
                                           const struct toystore_request *request)
{
    struct command_request noted = {.session = origin->session};
    if (origin->from != 0 || session_compare(&origin->session, &core->session) == 0)
        return noted;
    noted.file = key_file(slice_public(request->key));
    noted.is_store = request->type == TOYSTORE_LINK ||
                     (request->type == TOYSTORE_STORE && request->change != TOYSTORE_DELETE);
    if (noted.is_store)
        note_store(core, origin, &noted.file);
    const struct command *command =
        map_get(&core->retire->commands, session_slice(&origin->session));
    if (command != NULL && request->type == TOYSTORE_PUT && request->change == TOYSTORE_SET &&
        key_has_prefix(slice_public(request->key), KEY_FILES))
        noted.publishes = command->stores;
    return noted;
}

void commands_on_done(struct core *core, const struct command_request *request,
                      enum toystore_status status)
{
    char text[OP_TEXT_SIZE + 1];
    if (!request->is_store && (request->publishes == 0 || status != TOYSTORE_OK))
        return;
    struct command *command = map_get(&core->retire->commands, session_slice(&request->session));
    if (request->is_store) {
        command->storing--;
        return;
    }
    struct slice key = file_key(text, &request->file);
    const uint64_t *last = command != NULL ? map_get(&command->unpublished, key) : NULL;
    if (last != NULL && *last <= request->publishes)
        free(map_remove(&command->unpublished, key));
}

bool commands_check(struct core *core,
                    void (*abandoned)(struct core *core, const struct session *session))
{
    struct map *commands = &core->retire->commands;
    struct session *over = base_alloc((commands->count + 1) * sizeof *over);
    size_t count = 0;
    MAP_EACH(entry, commands)
    {
        const struct command *command = entry->value;
        struct session *session = &over[count];
        memcpy(session->bytes, entry->key, SESSION_SIZE);
        if (command->storing > 0 || rpc_conn_is_open(core, command->conn) ||
            rpc_session_is_connected(core, session))
            continue;
        bool leaves_chunks = command->overflowed || command->unpublished.count > 0;
        if (leaves_chunks && !retire_noted(core, session))
            abandoned(core, session);
        else
            count++;
    }
    for (size_t i = 0; i < count; i++)
        command_free(map_remove(commands, session_slice(&over[i])));
    if (count > 0)
        session_save(core);
    free(over);
    return commands->count > 0;
}

void commands_free(struct retire *retire)
{
    MAP_VALUES (void, value, &retire->commands)
        command_free(value);
    map_free(&retire->commands);
}
