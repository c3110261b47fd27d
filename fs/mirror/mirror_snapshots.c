/* The named snapshots of a mirror; see mirror_snapshots.h. */
#include "mirror/mirror_snapshots.h"

#include "client/settings/snapshot_settings.h"
#include "client/settings/snapshots.h"
#include "mirror/receive/receiver_lock.h"

#include <stdlib.h>

static bool is_of_directory(const struct run *run, const char *text, struct mirror_name *ret)
{
    return mirror_name_parse(text, ret) && ret->path == run->name.path &&
           strcmp(ret->label, run->name.label) == 0;
}

void cuts_fetch(const struct run *run, struct cuts *ret)
{
    struct stored_settings *stored = settings_fetch(run->client);
    if (stored == NULL)
        run_exit(run->client->exit_status);
    ret->count = 0;
    for (size_t i = 0; i < stored->settings.name_count; i++) {
        const struct snapshot_name *name = &stored->settings.names[i];
        const struct snapshot *snapshot = history_find_at(&stored->settings, name->at_us);
        struct mirror_name parsed;
        if (snapshot && snapshot->state == SNAPSHOT_SEALED &&
            is_of_directory(run, name->text, &parsed))
            ret->items[ret->count++] = (struct cut){parsed, snapshot->time_us};
    }
    free(stored);
}

struct cut cuts_find(const struct cuts *cuts, uint32_t mirror, enum cut_state state)
{
    for (size_t i = 0; i < cuts->count; i++)
        if (cuts->items[i].name.state == state &&
            (mirror == 0 || cuts->items[i].name.mirror == mirror))
            return cuts->items[i];
    return (struct cut){0};
}

const char *cut_text(const struct cut *cut)
{
    static char text[SNAPSHOT_NAME_SIZE_MAX + 1];
    mirror_name_format(&cut->name, text);
    return text;
}

/* ---- parts ---- */

/* If `text` is a ".part" snapshot name (vfs/mirror_snapshot_name.h) of the run's mirror, returns
 * the id of the snapshot that it belongs to; otherwise 0. */
static uint32_t cut_of_part(const struct run *run, const char *text, uint32_t *ret_receiver)
{
    struct mirror_name name;
    return mirror_part_parse(text, &name, ret_receiver) && name.path == run->name.path &&
                   name.mirror == run->name.mirror
               ? name.cut
               : 0;
}

void cut_fetch_parts(const struct run *run, const struct cut *cut, struct received_cuts *ret)
{
    struct stored_settings *stored = settings_fetch(run->client);
    if (stored == NULL)
        run_exit(run->client->exit_status);
    ret->count = 0;
    for (size_t i = 0; i < stored->settings.name_count; i++) {
        const struct snapshot_name *name = &stored->settings.names[i];
        const struct snapshot *snapshot = history_find_at(&stored->settings, name->at_us);
        uint32_t receiver;
        if (snapshot && cut_of_part(run, name->text, &receiver) == cut->name.cut)
            ret->items[ret->count++] = (struct received_cut){receiver, snapshot->time_us};
    }
    free(stored);
}

static bool is_offered(const struct run *run, const struct history_settings *settings, uint32_t cut)
{
    for (size_t i = 0; i < settings->name_count; i++) {
        struct mirror_name name;
        if (is_of_directory(run, settings->names[i].text, &name) && name.cut == cut &&
            (name.state == CUT_SENDING || name.state == CUT_SENT))
            return true;
    }
    return false;
}

/* Releases the mirror's ".part" snapshots that lack a main snapshot. True if there were any. */
static bool release_stray_parts(const struct run *run, struct history_settings *settings)
{
    bool changed = false;
    for (size_t i = settings->name_count; i-- > 0;) {
        struct snapshot_name name = settings->names[i];
        uint32_t receiver, cut = cut_of_part(run, name.text, &receiver);
        if (cut == 0 || is_offered(run, settings, cut))
            continue;
        history_unname(settings, name.text);
        changed = true;
    }
    return changed;
}

struct new_parts {
    const struct mirror_name *name;
    const struct received_cuts *parts;
};

static bool name_parts(struct store_client *client, struct stored_settings *stored, void *arg)
{
    const struct new_parts *new = arg;
    for (size_t i = 0; i < new->parts->count; i++) {
        char text[SNAPSHOT_NAME_SIZE_MAX + 1];
        mirror_part_format(new->name, new->parts->items[i].receiver, text);
        enum history_refusal refusal =
            history_add_name(&stored->settings, text, new->parts->items[i].time_us);
        if (refusal == HISTORY_NO_SUCH_SNAPSHOT)
            run_stop(EXIT_NO_QUORUM, client->subject,
                     "a receiver here has just replaced its cut; run the mirror again");
        if (refusal != HISTORY_DONE && refusal != HISTORY_NAME_TAKEN)
            run_stop(EXIT_NO, client->subject, "cannot keep the cuts of the receivers here: %s",
                     history_refusal_text(refusal));
    }
    client->exit_status = EXIT_DONE;
    return true;
}

/* ---- changes ---- */

struct edit {
    const struct run *run;
    const struct cut *kept; /* the snapshot to rename and keep; NULL: release those in `state` */
    enum cut_state state;
    uint32_t mirror; /* id of the mirror that `kept` belongs to afterwards */
};

static bool edit_names(struct store_client *client, struct stored_settings *stored, void *arg)
{
    const struct edit *edit = arg;
    struct history_settings *settings = &stored->settings;
    const char *kept = edit->kept ? cut_text(edit->kept) : "";
    bool changed = false;
    if (edit->kept && history_find_name(settings, kept) == NULL)
        run_stop(EXIT_NO, kept, "this snapshot was released during the run; run the mirror again");
    /* Backwards, because a release moves the last name into the gap. */
    for (size_t i = settings->name_count; i-- > 0;) {
        struct snapshot_name old = settings->names[i];
        struct mirror_name name;
        if (!is_of_directory(edit->run, old.text, &name) || name.mirror != edit->run->name.mirror ||
            (edit->kept == NULL && name.state != edit->state))
            continue;
        changed = true;
        name.state = edit->state;
        name.mirror = edit->mirror;
        name.epoch = edit->run->name.epoch;
        if (strcmp(old.text, kept) == 0)
            mirror_name_format(&name, settings->names[i].text);
        else
            history_unname(settings, old.text); /* a backup may be reading it */
    }
    client->exit_status = EXIT_DONE;
    return release_stray_parts(edit->run, settings) || changed;
}

static void change_settings(const struct run *run, settings_change_fn *change, void *arg)
{
    receiver_lock_require(run->lock);
    int status = settings_change(run->client, change, arg);
    if (status != EXIT_DONE)
        run_exit(status == EXIT_INDETERMINATE ? EXIT_NO_QUORUM : status);
}

static void edit_settings(struct edit edit)
{
    change_settings(edit.run, edit_names, &edit);
}

void cut_confirm(const struct run *run, struct cut *cut, enum cut_state state)
{
    edit_settings((struct edit){run, cut, state, run->name.mirror});
    cut->name.state = state;
    cut->name.epoch = run->name.epoch;
}

void cut_change_mirror(const struct run *run, struct cut *cut, uint32_t mirror)
{
    edit_settings((struct edit){run, cut, cut->name.state, mirror});
    cut->name.mirror = mirror;
    cut->name.epoch = run->name.epoch;
}

void cuts_release(const struct run *run, enum cut_state state)
{
    edit_settings((struct edit){run, NULL, state, 0});
}

struct cut cut_take(const struct run *run, uint32_t id, enum cut_state state,
                    const struct received_cuts *parts)
{
    char text[SNAPSHOT_NAME_SIZE_MAX + 1];
    struct cut cut = {.name = run->name};
    cut.name.cut = id;
    cut.name.state = state;
    mirror_name_format(&cut.name, text);
    cuts_release(run, state);
    bool has_parts = parts != NULL && parts->count > 0;
    if (has_parts) /* first, so that no cut lacks its parts */
        change_settings(run, name_parts, &(struct new_parts){&cut.name, parts});
    char time[SNAPSHOT_TEXT_SIZE];
    int status = snapshot_take_named(run->client, text, &cut.time_us, time);
    if (status == EXIT_NO && has_parts)
        cuts_release(run, state);
    if (status != EXIT_DONE)
        run_exit(status == EXIT_NO || status == EXIT_USAGE ? EXIT_NO : EXIT_NO_QUORUM);
    return cut;
}
