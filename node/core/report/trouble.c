/* trouble: finds what is the matter, and says what helps (trouble.h).
 * Enters from boot and its timer, which also has this node's disk measured; from report.c. */
#include "core/report/trouble.h"

#include "base/json.h"
#include "core/history/history.h"
#include "core/members/members.h"
#include "core/move/move.h"
#include "core/report/damage.h"
#include "core/replica/tree.h"
#include "core/swim/swim_priv.h"
#include "core/view/view.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    LOOK_PROBES = 5,    /* probe intervals between two looks */
    LOOK_SOON_MS = 100, /* after something has happened */
    LATE_LOOKS = 4,     /* so many more that come late: this machine is too slow */
    LATE_LOOKS_MAX = 8
};

struct said {
    const char *what;
    node_id member;
    bool lasts;
};

struct troubles {
    struct timer look;
    struct said *said; /* in the log, and not over yet */
    size_t said_count;
    char *aside;        /* what starts have put aside, or NULL */
    bool damaged;       /* a part of the store cannot be read */
    bool names_missing; /* its listing is being made anew */
    unsigned late;      /* looks that came late, less those that did not */
};

struct troubles *troubles_new(void)
{
    return base_alloc(sizeof(struct troubles));
}

void troubles_free(struct troubles *troubles)
{
    free(troubles->said);
    free(troubles->aside);
    free(troubles);
}

/* ---- what is the matter ---- */

struct teller {
    trouble_fn *tell;
    void *arg;
};

__attribute__((format(printf, 4, 5))) static void say(const struct teller *teller, const char *what,
                                                      const struct member *member,
                                                      const char *format, ...)
{
    struct trouble trouble = {.what = what, .member = member->id};
    va_list args;
    va_start(args, format);
    vsnprintf(trouble.text, sizeof trouble.text, format, args);
    va_end(args);
    trouble.holds = strcmp(what, "disk_full") == 0;
    trouble.ends = strcmp(what, "copies_mending") == 0 || strcmp(what, "names_mending") == 0 ||
                   strcmp(what, "machine_slow") == 0;
    teller->tell(teller->arg, &trouble);
}

static void find_full_disks(const struct core *core, const struct teller *teller)
{
    char names[330];
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (!members_condition(core, member->id)->disk_full || !members_alive(core, member->id))
            continue;
        if (history_describe_named_space(core, names, sizeof names))
            say(teller, "disk_full", member,
                "the disk of %s is full, and named snapshots keep deleted data: %s; release one "
                "(toystore snapshot --release NAME), delete files, or add a node",
                member->name, names);
        else
            say(teller, "disk_full", member,
                "the disk of %s is full and accepts no more writes; delete files (toystore rm "
                "KEY), free other space on it, or add a node (toystored --data DIR --seed %s)",
                member->name, member->gossip.host);
    }
}

static void find_expired_snapshots(const struct core *core, const struct teller *teller)
{
    char text[400];
    if (history_describe_expiry(core, text, sizeof text))
        say(teller, "snapshots_expired", &(struct member){.id = 0}, "%s", text);
}

enum { FILES_NAMED = 3 };

/* "a, b, c and others" */
static void name_files(const struct damaged_files *files, char *ret, size_t size)
{
    size_t used = 0;
    for (size_t i = 0; i < files->count && i < FILES_NAMED; i++)
        used += (size_t)snprintf(ret + used, size - used, "%s%.100s", i > 0 ? ", " : "",
                                 files->names[i]);
    if (files->count > FILES_NAMED)
        snprintf(ret + used, size - used, " and others");
}

static void find_damage(const struct core *core, const struct teller *teller)
{
    const struct damaged_files *files = damage_files(core);
    const struct layout *newest = view_newest(core);
    char names[FILES_NAMED * 104 + 20];
    if (files->count == 0 || tree_marked_count(core) == 0 || newest == NULL)
        return;
    name_files(files, names, sizeof names);
    if (layout_owner_count(newest) > 1)
        say(teller, "copies_mending", &core->self,
            "%s has corrupt copies of %s; it repairs them from the other replicas as soon as those "
            "answer (toystore repair waits for that)",
            core->self.name, names);
    else if (strcmp(files->names[0], DAMAGED_UNNAMED) == 0)
        say(teller, "copies_damaged", &core->self,
            "%s has the only copy of %s, and it is corrupt: reading it in a mount fails with "
            "Input/output error; restore it from a backup (toystore restore FILE), or delete it "
            "there (rm)",
            core->self.name, names);
    else
        say(teller, "copies_damaged", &core->self,
            "%s has the only copy of %s, and it is corrupt; restore it from a backup (toystore "
            "restore FILE), or delete it (toystore rm '%.100s')",
            core->self.name, names, files->names[0]);
}

static void find_damaged_store(const struct core *core, const struct teller *teller)
{
    if (core->reports->troubles->damaged)
        say(teller, "store_damaged", &core->self,
            "part of the database of %s cannot be read; restart the node to salvage the rest "
            "(systemctl restart toystored)",
            core->self.name);
    if (core->reports->troubles->names_missing)
        say(teller, "names_mending", &core->self,
            "part of the directory index of %s cannot be read; the node is rebuilding it from the "
            "files, and listings may fail until then",
            core->self.name);
}

static void find_slow_machine(const struct core *core, const struct teller *teller)
{
    if (core->reports->troubles->late >= LATE_LOOKS)
        say(teller, "machine_slow", &core->self,
            "the machine of %s is too slow for its load, and requests are waiting; run less on it, "
            "or give it more processors",
            core->self.name);
}

static void find_aside(const struct core *core, const struct teller *teller)
{
    const char *path = core->reports->troubles->aside;
    if (path != NULL)
        say(teller, "kept_aside", &core->self,
            "%s repaired its database at startup, and the original is in %.200s; once you know "
            "that no data is missing, delete it (rm -r %.200s)",
            core->self.name, path, path);
}

/* Dead, out of the ring, and not removed for good: it may still have what nobody else has, so
 * deleted keys and protocol versions wait for it. */
static void find_waited_for(const struct core *core, const struct teller *teller)
{
    size_t count = 0;
    const struct layout *newest = view_newest(core), *oldest = view_oldest(core);
    node_id *members = newest ? view_everybody(core, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        const struct member *member = members_find(core, members[i]);
        if (member == NULL || members_alive(core, members[i]) || layout_find(newest, members[i]) ||
            layout_find(oldest, members[i]))
            continue;
        say(teller, "member_waited_for", member,
            "%s is out of the ring and dead, but may have the only copy of some writes, so garbage "
            "collection and upgrades wait for it; start it once more, or if it will never return, "
            "run: toystore --node %s:%u remove %016llx --force",
            member->name, core->self.rpc.host, core->self.rpc.port, (unsigned long long)member->id);
    }
    free(members);
}

static void find_outside(struct core *core, const struct teller *teller)
{
    const struct member *self = &core->self;
    const struct layout *newest = view_newest(core);
    if (core->config.storing && newest && move_came_outside(core))
        say(teller, "member_outside", self,
            "%s has left the ring and stores nothing; make it a storage node again (toystore "
            "--node %s:%u join), or stop it",
            self->name, self->rpc.host, self->rpc.port);
}

/* Who has left, or was removed, and could be taken in again. */
static const struct member *find_leaver(const struct core *core)
{
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (member->storing && !layout_find(view_newest(core), member->id))
            return member;
    }
    return NULL;
}

static void find_few(const struct core *core, const struct teller *teller)
{
    const struct layout *newest = view_newest(core);
    char cure[300];
    if (!core->config.storing || !move_shrunk(core))
        return;
    const struct member *leaver = find_leaver(core);
    if (leaver != NULL)
        snprintf(cure, sizeof cure,
                 "rejoin %s while its node is running: toystore --node %s:%u join", leaver->name,
                 leaver->rpc.host, leaver->rpc.port);
    else
        snprintf(cure, sizeof cure,
                 "add a node (toystored --data DIR --seed %s), or keep fewer copies (toystore "
                 "config copies N)",
                 core->self.gossip.host);
    say(teller, "few_members", &(struct member){.id = 0},
        "only %zu storage node%s left for %u copies, so writes will stop if one more fails; %s",
        newest->member_count, newest->member_count == 1 ? " is" : "s are", newest->n, cure);
}

void troubles_tell(struct core *core, trouble_fn *tell, void *arg)
{
    struct teller teller = {tell, arg};
    find_full_disks(core, &teller);
    find_expired_snapshots(core, &teller);
    find_damage(core, &teller);
    find_damaged_store(core, &teller);
    find_slow_machine(core, &teller);
    find_aside(core, &teller);
    find_waited_for(core, &teller);
    find_outside(core, &teller);
    find_few(core, &teller);
}

/* ---- in reports ---- */

static void put(void *arg, const struct trouble *trouble)
{
    struct json *json = arg;
    json_open(json, NULL, '{');
    json_text(json, "what", trouble->what);
    json_hex64(json, "member", trouble->member);
    json_bool(json, "holds", trouble->holds);
    json_bool(json, "ends", trouble->ends);
    json_text(json, "text", trouble->text);
    json_close(json, '}');
}

void troubles_report(struct core *core, struct json *json)
{
    json_open(json, "troubles", '[');
    troubles_tell(core, put, json);
    json_close(json, ']');
}

/* ---- in the log ---- */

static void log_new(void *arg, const struct trouble *trouble)
{
    struct core *core = arg;
    struct troubles *troubles = core->reports->troubles;
    for (size_t i = 0; i < troubles->said_count; i++) {
        struct said *said = &troubles->said[i];
        if (strcmp(said->what, trouble->what) == 0 && said->member == trouble->member) {
            said->lasts = true;
            return;
        }
    }
    troubles->said =
        base_realloc(troubles->said, (troubles->said_count + 1) * sizeof *troubles->said);
    troubles->said[troubles->said_count++] = (struct said){trouble->what, trouble->member, true};
    core_log(core, LOG_WARNING, "%s", trouble->text);
}

static void log_all(struct core *core)
{
    struct troubles *troubles = core->reports->troubles;
    size_t kept = 0;
    for (size_t i = 0; i < troubles->said_count; i++)
        troubles->said[i].lasts = false;
    troubles_tell(core, log_new, core);
    for (size_t i = 0; i < troubles->said_count; i++)
        if (troubles->said[i].lasts)
            troubles->said[kept++] = troubles->said[i];
    troubles->said_count = kept;
}

void troubles_measured(struct core *core, const struct core_event *event)
{
    if (event->status == 0)
        condition_heard(&core->condition, &(struct condition){.disk_size = event->room_size,
                                                              .disk_free = event->room_free});
    core->reports->troubles->damaged = event->damaged;
    core->reports->troubles->names_missing = event->names_missing;
    free(core->reports->troubles->aside);
    core->reports->troubles->aside =
        event->aside != NULL ? base_string(slice_str(event->aside)) : NULL;
    log_all(core);
}

static void measured(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    troubles_measured(core, event);
}

/* A process that was stopped for once is late once. */
static void note_late(struct troubles *troubles, uint64_t late_us)
{
    if (late_us >= SILENT_MS * 1000) /* to the others it is silent so long */
        troubles->late += troubles->late < LATE_LOOKS_MAX;
    else
        troubles->late -= troubles->late > 0;
}

static void look(struct core *core, struct timer *timer)
{
    if (timer->fire != NULL) /* not the first */
        note_late(core->reports->troubles, core->now_us - timer->node.at);
    timer_set(core, timer, core->now_us + LOOK_PROBES * swim_interval_us(core), look);
    damage_look(core);
    if (core->config.on_disk)
        disk_room(core, resume_to(measured, 0, 0));
    else
        log_all(core);
}

void troubles_soon(struct core *core)
{
    struct timer *timer = &core->reports->troubles->look;
    uint64_t soon_us = core->now_us + LOOK_SOON_MS * 1000;
    if (timer->fire != NULL && timer->node.at > soon_us)
        timer_set(core, timer, soon_us, look);
}

void troubles_start(struct core *core)
{
    if (core->config.storing)
        look(core, &core->reports->troubles->look);
}
