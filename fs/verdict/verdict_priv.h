/* Internal state and steps of verdict_make(), which judges the cluster's health. */
#ifndef TOYSTORE_FS_VERDICT_VERDICT_PRIV_H
#define TOYSTORE_FS_VERDICT_VERDICT_PRIV_H

#include "base/name_quoting.h"
#include "rules/health_warning_text.h"
#include "verdict/verdict.h"

enum { NAMES_SIZE = 400, AGE_TEXT_SIZE = 40, STALL_TEXT_SIZE = 700 };

/* The advice for a warning that ends without an administrator's action. */
#define WAIT_ADVICE "this ends by itself (toystore status --wait 3600 waits for that)"
/* The advice that replaces a suggested forced removal, if the node in question is running. */
#define NETWORK_ADVICE "check the network between the nodes; after a start, this ends by itself"

enum warning_kind {
#define WARNING(identifier) KIND_##identifier,
#include "verdict/warnings.def"
#undef WARNING
};

enum warning_effect {
    WARNING_ADVISORY,  /* the cluster still counts as healthy */
    WARNING_PLAIN,     /* the warning lasts until an administrator acts */
    WARNING_ENDS,      /* the warning may end by itself */
    WARNING_CONDITION, /* the warning may end by itself, and is about an absent or busy member */
    WARNING_WORK, /* a warning about background work; becomes advisory if all work is routine */
    WARNING_HOLDS /* the problem keeps the other warnings from ending by themselves */
};

struct judged_member {
    const struct member_info *entry; /* the member's entry in the report "members" */
    struct status_report *status;    /* the member's status report; NULL if it has not answered */
    const char *id, *name;
    bool is_storing, is_up;
    bool is_in_ring; /* true if the member is in the newest ring layout */
    bool is_placed;  /* true if the member is in any ring layout that is still in use */
    bool has_warning, has_advisory, has_work_warning;
    struct optional_i64 clock_offset_ms; /* the member's clock minus the cluster's time, if known */
    /* True if selected for the next warning about several members (warning_add_for_marked()). */
    bool is_marked;
};

struct judgement {
    const struct verdict_evidence *evidence;
    struct verdict *verdict;
    struct arena *arena; /* allocates the data of `verdict`, and lasts as long as `verdict` */
    struct verdict_report report;
    struct {
        struct judged_member *items;
        size_t count;
    } members; /* sorted by name, so that every node reaches the same verdict */
    const struct status_report *own; /* status of the member that collected the reports, or NULL */
    /* The newest ring layout; it has no members if none is known. */
    const struct layout_info *layout;
    /* Status report of the node that ran the latest consistency check, or NULL. */
    const struct status_report *checked;
    int64_t now_s;
    struct warning_info_list warnings, advisories;
    size_t work_warnings; /* number of entries in `warnings` that are about background work */
    bool ends, holds;
};

/* Loops over the members that have sent a status report, with `member` pointing at each. */
#define FOR_ANSWERED(member, judgement)                                                            \
    FOR_ITEMS (member, (judgement)->members)                                                       \
        if ((member)->status != NULL)

/* ---- warnings.c ---- */

/* Adds a health warning about `member`, or about the cluster if that is NULL. `format` is as for
 * warning_line_format(). A suggested command in it has --node only if it changes the membership. */
__attribute__((format(printf, 5, 6))) void
warning_add(struct judgement *judgement, enum warning_kind kind, enum warning_effect effect,
            struct judged_member *member, const char *format, ...);
/* Adds one warning about all members with `is_marked` set, if there are any, and clears the marks.
 * Its text is their names, then `verb_one` or `verb_many`, then `format`. */
__attribute__((format(printf, 6, 7))) void
warning_add_for_marked(struct judgement *judgement, enum warning_kind kind,
                       enum warning_effect effect, const char *verb_one, const char *verb_many,
                       const char *format, ...);
/* Adds one warning that members have raised in their own status reports (`id` is from health.def).
 * It names the members with `is_marked` set, and that flag is then cleared. */
void warning_add_reported(struct judgement *judgement, const char *id, enum warning_effect effect,
                          const struct warning_line *line);
/* Makes all warnings advisory, if all are about work in progress and that work needs no attention
 * (routine_covers_all_work()). */
void warnings_demote_routine(struct judgement *judgement);
/* Returns the number of warnings with this id that are not advisory. */
size_t warning_count(const struct judgement *judgement, const char *id);
/* Formats a list of names as "a, b and 7 others". */
void format_names(struct text_list names, char ret[NAMES_SIZE]);
/* Formats an age as "3 hours ago". */
void format_age(int64_t age_s, char ret[AGE_TEXT_SIZE]);
/* Returns a copy of `text` in `arena` that is valid in JSON: with C escapes if it is not UTF-8, as
 * a path may not be. */
const char *string_of_bytes(struct arena *arena, const char *text);

/* ---- client_and_version_warnings.c ---- */

void members_load(struct judgement *judgement);
void members_release(struct judgement *judgement);
/* Return the first cluster member with this id or name, or NULL. */
struct judged_member *member_by_id(const struct judgement *judgement, const char *id);
struct judged_member *member_by_name(const struct judgement *judgement, const char *name);
/* Returns true if the member has answered, and reports `place`, such as "joining", as its state in
 * the ring. */
bool member_has_place(const struct judged_member *member, const char *place);
/* Returns true if `member` is known to have joined the ring after the layout with this number. */
bool member_joined_after(const struct judgement *judgement, const struct judged_member *member,
                         uint64_t layout);
/* Returns how a suggested command names the member: by its name, or by its id if the name also fits
 * another member. The result is a temporary string (name_quoting.h). */
const char *member_word(const struct judgement *judgement, const struct judged_member *member);
/* Returns true if the member is in a ring layout that is still in use, and `word` is its name or
 * id. */
bool member_is_placed_as(const struct judged_member *member, const char *word);
bool members_share_address(const struct judged_member *one, const struct judged_member *other);
/* Adds a name to a list, which stays sorted and without duplicates. */
void names_insert(struct arena *arena, struct text_list *names, const char *name);
/* Returns true if the member runs a release whose status report lacks fields that the health
 * assessment needs. */
bool member_is_too_old(const struct judged_member *member);
/* Returns true if `blocker`, a process that delays a protocol upgrade, runs an older release. */
bool blocker_is_older(const struct blocker_info *blocker);
/* Returns true if the member is a client that has not answered, and is not known to have stopped or
 * restarted. */
bool member_is_silent_client(const struct judgement *judgement, const struct judged_member *member);
/* Warns about storage nodes and clients that do not answer, whose connections are refused, or that
 * run too old a release. */
void judge_members(struct judgement *judgement);
/* Fills in report.members, the health of each member. */
void describe_members(struct judgement *judgement);

/* ---- absent_nodes.c and refused_handshakes.c, the first steps of judge_members() ---- */

void judge_absent_nodes(struct judgement *judgement);
/* Returns since when a storage node has been down; NULL if it is not down or the time is
 * unknown. */
struct down_info *describe_outage(const struct judgement *judgement,
                                  const struct judged_member *node);
/* Warns about members whose connections are refused, that refuse those of others, or that are not
 * ready. */
void judge_admissions(struct judgement *judgement);
/* Returns true if the member has not answered, but a process at its address refuses the handshake
 * (Hello). */
bool member_refuses(const struct judgement *judgement, const struct judged_member *member);

/* ---- suggested_fix_safety_checks.c ---- */

/* Returns true if any member reports a health warning of this kind. */
bool any_member_reports(const struct judgement *judgement, const char *what);
/* Returns true if members refuse each other because their histories diverged after a restore. They
 * then seem dead, but are running. */
bool histories_differ(const struct judgement *judgement);
/* Returns the advice to print when one of the cluster's stored records could not be read. */
const char *advise_on_unread_record(const struct judgement *judgement);
/* Returns true if the node has left the ring, but a disk problem keeps it from finishing its
 * decommission. Its reports of layouts and of its work are then outdated for good. */
bool member_is_stranded(const struct judgement *judgement, const struct judged_member *member);
/* Returns true if the health warning of kind `what` about `subject`, which may be NULL, no longer
 * applies, or judge_former_nodes() replaces it by one about a node that has left the ring. */
bool trouble_is_superseded(const struct judgement *judgement, const struct judged_member *subject,
                           const char *what);
/* Warns about the running nodes that have left the ring, and have a full or failing disk. */
void judge_former_nodes(struct judgement *judgement);
/* Replaces the remedy of a health warning about `subject`, which may be NULL, if it would force out
 * a running node, stop one that the quorum needs, or cannot work while a node is down. */
void remedy_make_safe(const struct judgement *judgement, const struct judged_member *subject,
                      const char *what, struct warning_line *line);

/* ---- routine_background_work.c ---- */

/* Returns for how many seconds a rebalance or a fetch of chunks has made no progress, or 0 if it is
 * not stuck. */
uint64_t routine_stuck_s(const struct judgement *judgement);
/* Returns the node that has waited longest to receive records or chunks, if the wait is long enough
 * to count as stuck; otherwise NULL. */
const struct judged_member *routine_stuck_receiver(const struct judgement *judgement);
/* Returns true if the node's writes for hinted handoff, if any, are few and recent, and the nodes
 * that they are for are running. */
bool routine_has_only_fresh_hints(const struct judgement *judgement,
                                  const struct status_report *status);
/* Returns true if the member has chunks to fetch, or another member has hints for it. */
bool member_lacks_writes(const struct judgement *judgement, const struct judged_member *member);
/* Returns true if the background work needs no attention: all data can be read, nothing is stuck,
 * and each node reports its work as planned (a layout change) or minor. Minor work qualifies only
 * if every acknowledged write is on two machines meanwhile. */
bool routine_covers_all_work(const struct judgement *judgement);
/* Returns true during a join, a decommission or a change of the replication factor. */
bool routine_has_planned_work(const struct judgement *judgement);

/* ---- witness.c ---- */

/* The members of the newest ring layout, counted by role. A member is up if it has sent a
 * report. */
struct ring_roles {
    size_t data, data_up;
    size_t witnesses, witnesses_up; /* witness nodes that own partitions, and how many are up */
    size_t standby;
    size_t data_copies; /* number of copies of a large file, which only data nodes store */
};

struct ring_roles ring_roles_of(const struct judgement *judgement);
bool member_is_witness(const struct judged_member *member);
/* Formats the roles as "2 of 2 data nodes and a witness". The layout must have a witness. */
void format_roles(const struct ring_roles *roles, char ret[NAMES_SIZE]);
/* Warns while new data has one copy, and about witness nodes that should not be on standby, without
 * partitions. */
void judge_witnesses(struct judgement *judgement);

/* ---- fault_tolerance.c ---- */

/* The quorum sizes of a replicated partition in a ring layout without witnesses. */
struct layout_quorums {
    size_t replicas;
    size_t put;     /* replicas that must acknowledge a put */
    size_t service; /* replicas that must be up to serve both reads and writes */
};

struct layout_quorums layout_quorums_of(const struct layout_info *layout);
/* Returns how many more storage nodes can stop or fail, for the health report's field "tolerance".
 * Call this after all warnings have been added. */
struct tolerance_info describe_tolerance(const struct judgement *judgement);

/* ---- the other steps ---- */

/* Adds the health warnings that the members report about themselves (node_reported_warnings.c). */
void judge_troubles(struct judgement *judgement);
/* Warns about unfinished rebalancing, catch-up and hinted handoff (node_reported_warnings.c). */
void judge_work(struct judgement *judgement);
/* Warns if the measured fault tolerance is below that of the ring layout, and no other warning
 * explains why (summary.c). */
void judge_tolerance(struct judgement *judgement);
void judge_upgrade_hold(struct judgement *judgement);
void judge_clock(struct judgement *judgement);
/* Warns about members with wrong clocks, and sets each member's `clock_offset_ms`. */
void judge_clock_offsets(struct judgement *judgement);
void judge_quotas(struct judgement *judgement);
void judge_buckets(struct judgement *judgement);
/* Warns about removed trees whose deletion is stuck, and fills in report.trash. */
void judge_trash(struct judgement *judgement);
/* Returns the nodes' survey of how many failures the data survives. All its fields are unknown if
 * there is none (summary.c). */
const struct survey_info *judgement_survey(const struct judgement *judgement);
/* Returns true if the fault-tolerance survey has found that all data survives the loss of any one
 * node (summary.c). */
bool survey_proves_second_copy(const struct judgement *judgement);
/* Returns the advice for a warning about unfinished background work: of the node with this
 * `status`, or of any node if that is NULL (node_reported_warnings.c). */
const char *advise_on_work(const struct judgement *judgement, const struct status_report *status);
/* Returns a warning added so far about a full, absent or failing disk, which can hold up the work
 * of any node; or NULL (node_reported_warnings.c). */
const struct warning_info *work_obstacle(const struct judgement *judgement);
/* Returns the number of chunks that the node has yet to fetch: 0 for a release without pack files,
 * whose chunks arrive with their records (node_reported_warnings.c). */
unsigned long long node_chunks_to_fetch(const struct status_report *status);
/* Returns true if the node is rebalancing data, and not just waiting for a node that is down
 * (node_reported_warnings.c). */
bool node_moves_data(const struct status_report *status);
/* Returns the number of the node's partitions in the newest ring layout whose data it has yet to
 * receive in full. */
uint64_t node_partitions_awaited(const struct status_report *status);
/* If a rebalance or fetch is stuck (routine_stuck_s()), writes a sentence with the measured cause
 * to `ret`, and returns true (stalled_rebalance.c). */
bool stall_describe(const struct judgement *judgement, char ret[STALL_TEXT_SIZE]);
/* Fills in report.rebalance with the progress of a running rebalance, if any. */
void judge_rebalance(struct judgement *judgement);
void judge_secrets(struct judgement *judgement);
/* Warns about backups and mirrors, and fills in report.backup, .mirrors and .snapshots. */
void judge_jobs(struct judgement *judgement);
/* Fills in the report's overall fields, such as the node counts and the summary line. */
void write_summary(struct judgement *judgement);

#endif
