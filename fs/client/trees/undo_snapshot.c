/* Takes the snapshot for an undo, in as many attempts as it needs; see undo_snapshot.h. */
#include "client/trees/undo_snapshot.h"

#include "client/settings/snapshot_settings.h"
#include "client/settings/snapshots.h"
#include "client/wait_messages.h"
#include "fs/core/store/snapshot_requests.h"
#include "tree/trash_snapshot.h"

#include <stdio.h>
#include <stdlib.h>

enum { PAUSE_MS = 500 };

#define NO_ROOM                                                                                    \
    "too many snapshots are named or held; toystore log lists those of earlier removals, and "     \
    "toystore snapshot --release TIME ends one"

enum attempt { ATTEMPT_KEPT, ATTEMPT_PASSING, ATTEMPT_LASTING };

struct keeping {
    const char *path;
    struct undo_snapshot *undo;
    uint64_t time_us;
    enum history_refusal refusal;
    enum attempt lack_of_room; /* the attempt's outcome if it gets HISTORY_TOO_MANY_VERSIONS */
};

static enum attempt fail(struct undo_snapshot *undo, enum attempt kind, const char *why)
{
    snprintf(undo->why, sizeof undo->why, "%s", why);
    return kind;
}

static enum attempt judge_lack_of_room(const struct history_settings *settings)
{
    return history_trash_may_release(settings) ? ATTEMPT_PASSING : ATTEMPT_LASTING;
}

static bool edit_to_keep(struct store_client *client, struct stored_settings *stored, void *arg)
{
    struct keeping *keeping = arg;
    struct history_settings *settings = &stored->settings;
    const struct snapshot *found = history_find_time(settings, keeping->time_us);
    keeping->refusal = found != NULL
                           ? history_hold_for_undo(settings, found->at_us, slice_str(keeping->path))
                           : HISTORY_NO_SUCH_SNAPSHOT;
    keeping->lack_of_room = judge_lack_of_room(settings);
    if (keeping->refusal == HISTORY_DONE && keeping->undo->trash_id != 0)
        keeping->refusal = history_trash_mark(settings, keeping->undo->trash_id, found->at_us);
    if (keeping->refusal == HISTORY_DONE)
        history_time_text(settings->minute_us, keeping->time_us, keeping->undo->text);
    client->exit_status = keeping->refusal == HISTORY_DONE ? EXIT_DONE : EXIT_NO;
    return keeping->refusal == HISTORY_DONE;
}

/* Replaces the connection's hold on a new snapshot by the hold of an undo. */
static enum attempt keep(struct store_client *client, struct keeping *keeping)
{
    struct store_face face = remote_face(client->remote);
    int status = settings_change(client, edit_to_keep, keeping);
    snapshot_unhold(&face, keeping->time_us);
    if (status == EXIT_DONE) {
        keeping->undo->time_us = keeping->time_us;
        return ATTEMPT_KEPT;
    }
    keeping->undo->text[0] = '\0';
    if (keeping->refusal == HISTORY_TOO_MANY_VERSIONS)
        return fail(keeping->undo, keeping->lack_of_room, NO_ROOM);
    return fail(keeping->undo, ATTEMPT_PASSING,
                keeping->refusal != HISTORY_DONE ? history_refusal_text(keeping->refusal)
                                                 : "the history settings cannot be changed");
}

static enum attempt attempt(struct store_client *client, const char *path,
                            struct undo_snapshot *undo)
{
    struct stored_settings *stored = settings_fetch(client);
    if (stored == NULL)
        return fail(undo, ATTEMPT_PASSING, "the history settings cannot be read");
    bool has_room = history_has_room_for_undo(&stored->settings);
    enum attempt lack_of_room = judge_lack_of_room(&stored->settings);
    free(stored);
    if (!has_room)
        return fail(undo, lack_of_room, NO_ROOM);
    enum toystore_status status = snapshot_try_and_switch(client, undo->why, sizeof undo->why);
    struct keeping keeping = {.path = path, .undo = undo, .time_us = remote_at_us(client->remote)};
    remote_be_at(client->remote, 0);
    if (keeping.time_us != 0)
        return keep(client, &keeping);
    if (undo->why[0] == '\0')
        return fail(undo, ATTEMPT_LASTING, "snapshots are off");
    return snapshot_lacks_space(status, undo->why) ? ATTEMPT_LASTING : ATTEMPT_PASSING;
}

int undo_snapshot_take(struct store_client *client, const char *path, uint64_t trash_id,
                       struct undo_snapshot *ret)
{
    struct stall stall = {0};
    char said[sizeof ret->why] = "";
    *ret = (struct undo_snapshot){.trash_id = trash_id};
    while (attempt(client, path, ret) == ATTEMPT_PASSING) {
        if (remote_error(client->remote)[0] != '\0')
            return client_finish(client, false);
        if (stall_ms(&stall, 1) >= SNAPSHOT_OBSTACLE_LASTING_MS)
            break;
        if (strcmp(said, ret->why) != 0)
            client_say("%s: waiting up to %d minutes for the snapshot that allows an undo: %s",
                       quote_name(path), SNAPSHOT_OBSTACLE_LASTING_MS / 60000, ret->why);
        memcpy(said, ret->why, sizeof said);
        waiting_sleep(PAUSE_MS);
    }
    return EXIT_DONE;
}

static bool edit_to_release(struct store_client *client, struct stored_settings *stored, void *arg)
{
    const struct keeping *keeping = arg;
    const struct snapshot *found = history_find_time(&stored->settings, keeping->time_us);
    (void)client;
    if (found == NULL)
        return false;
    history_release_undo(&stored->settings, found->at_us, slice_str(keeping->path));
    history_trash_settle(&stored->settings, keeping->undo->trash_id, TRASH_SNAPSHOT_NONE);
    return true;
}

void undo_snapshot_release(struct store_client *client, const char *path,
                           struct undo_snapshot *undo)
{
    if (undo->time_us != 0)
        settings_change(client, edit_to_release,
                        &(struct keeping){.path = path, .undo = undo, .time_us = undo->time_us});
}
