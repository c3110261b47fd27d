/* The named snapshots of a mirror; see cuts.h. */
#include "cli/mirror/cuts.h"

#include "cli/client/snapshot_settings.h"
#include "cli/client/snapshot_time.h"
#include "cli/mirror/lease.h"

#include <stdlib.h>

static bool is_of_directory(const struct run *run, const char *text, struct mirror_name *ret)
{
    return mirror_name_parse(text, ret) && ret->path == run->name.path &&
           strcmp(ret->label, run->name.label) == 0;
}

void cuts_fetch(const struct run *run, struct cuts *ret)
{
    struct stored_settings *stored = settings_fetch(run->cli);
    if (stored == NULL)
        run_exit(run->cli->exit_status);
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

/* ---- changes ---- */

struct edit {
    const struct run *run;
    const struct cut *kept; /* NULL: release the snapshots in `state` */
    enum cut_state state;
    uint32_t mirror; /* that `kept` belongs to afterwards */
};

static bool edit_names(struct cli *cli, struct stored_settings *stored, void *arg)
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
            history_release(settings, old.text);
    }
    cli->exit_status = EXIT_DONE;
    return changed;
}

static void edit_settings(struct edit edit)
{
    lease_require(edit.run->lease);
    int status = settings_change(edit.run->cli, edit_names, &edit);
    if (status != EXIT_DONE)
        run_exit(status == EXIT_INDETERMINATE ? EXIT_NO_QUORUM : status);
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

struct cut cut_take(const struct run *run, uint32_t id, enum cut_state state)
{
    char text[SNAPSHOT_NAME_SIZE_MAX + 1];
    struct cut cut = {.name = run->name};
    cut.name.cut = id;
    cut.name.state = state;
    mirror_name_format(&cut.name, text);
    cuts_release(run, state);
    int status = snapshot_take_named(run->cli, text, &cut.time_us);
    if (status != EXIT_DONE)
        run_exit(status == EXIT_NO || status == EXIT_USAGE ? EXIT_NO : EXIT_NO_QUORUM);
    return cut;
}
