/* verdict_priv: the state of one judgement, and its steps. */
#ifndef TOYSTORE_FS_VERDICT_VERDICT_PRIV_H
#define TOYSTORE_FS_VERDICT_VERDICT_PRIV_H

#include "base/quote.h"
#include "rules/warning_line.h"
#include "verdict/verdict.h"

enum { NAMES_SIZE = 400, AGE_TEXT_SIZE = 40, STALL_TEXT_SIZE = 700 };

/* The remedy of a warning that ends without an administrator. */
#define WAIT_ADVICE "this ends by itself (toystore status --wait 3600 waits for that)"
/* Takes the place of a forced removal of a node that runs. */
#define NETWORK_ADVICE "check the network between the nodes; after a start, this ends by itself"

enum warning_kind {
#define WARNING(identifier) KIND_##identifier,
#include "verdict/warnings.def"
#undef WARNING
};

enum warning_effect {
    WARNING_ADVISORY,  /* leaves the cluster healthy */
    WARNING_PLAIN,     /* lasts until an administrator acts */
    WARNING_ENDS,      /* may end by itself */
    WARNING_CONDITION, /* likewise, and is about a member that is away or at work */
    WARNING_WORK,      /* a condition that becomes advisory if all work is routine */
    WARNING_HOLDS      /* keeps the others from ending */
};

struct judged_member {
    const struct member_info *entry; /* of the report "members" */
    struct status_report *status;    /* NULL: the member has not answered */
    const char *id, *name;
    bool is_storing, is_up;
    bool is_in_ring; /* it is in the newest layout */
    bool is_placed;  /* it is in a live layout */
    bool has_warning, has_advisory, has_work_warning;
    struct optional_i64 clock_offset_ms; /* see judge_clock_offsets() */
    bool is_marked;                      /* for the next warning_add_for_marked() */
};

struct judgement {
    const struct verdict_evidence *evidence;
    struct verdict *verdict;
    struct arena *arena; /* lasts as long as the result */
    struct verdict_report report;
    struct {
        struct judged_member *items;
        size_t count;
    } members;                        /* by name, so that every node comes to the same result */
    const struct status_report *own;  /* of the member that has collected the evidence, or NULL */
    const struct layout_info *layout; /* the newest; it has no members if none is known */
    const struct status_report *checked; /* has the latest check of the store, or is NULL */
    int64_t now_s;
    struct warning_info_list warnings, advisories;
    size_t work_warnings; /* of `warnings` */
    bool ends, holds;
};

/* Points `member` at each member whose `status` is known. */
#define FOR_ANSWERED(member, judgement)                                                            \
    FOR_ITEMS (member, (judgement)->members)                                                       \
        if ((member)->status != NULL)

/* ---- warnings.c ---- */

/* Adds a warning about `member`, or about the cluster if that is NULL. The format is that of
 * warning_line_format(). A command in it has --node only if it changes the members. */
__attribute__((format(printf, 5, 6))) void
warning_add(struct judgement *judgement, enum warning_kind kind, enum warning_effect effect,
            struct judged_member *member, const char *format, ...);
/* Adds one warning about all marked members, if there are any, and unmarks them. Its problem is
 * their names, then `verb_one` or `verb_many`, then the problem of `format`. */
__attribute__((format(printf, 6, 7))) void
warning_add_for_marked(struct judgement *judgement, enum warning_kind kind,
                       enum warning_effect effect, const char *verb_one, const char *verb_many,
                       const char *format, ...);
/* Adds a warning of a kind in health.def, about the marked members, and unmarks them. */
void warning_add_reported(struct judgement *judgement, const char *id, enum warning_effect effect,
                          const struct warning_line *line);
/* Makes all warnings advisory, if all are about work in progress and that work is routine. */
void warnings_demote_routine(struct judgement *judgement);
/* Returns the number of warnings with this id that are not advisory. */
size_t warning_count(const struct judgement *judgement, const char *id);
/* Formats a list of names as "a, b and 7 others". */
void format_names(struct text_list names, char ret[NAMES_SIZE]);
/* Formats an age as "3 hours ago". */
void format_age(int64_t age_s, char ret[AGE_TEXT_SIZE]);
/* Returns a copy for JSON. If `text` is not UTF-8, as a path may be, it has the escapes of C. */
const char *string_of_bytes(struct arena *arena, const char *text);

/* ---- members.c ---- */

void members_load(struct judgement *judgement);
void members_release(struct judgement *judgement);
/* Return the first such member, or NULL. */
struct judged_member *member_by_id(const struct judgement *judgement, const char *id);
struct judged_member *member_by_name(const struct judgement *judgement, const char *name);
/* Returns true if the member has answered, and its `place` is this word, such as "joining". */
bool member_has_place(const struct judged_member *member, const char *place);
/* Returns true if `member` is known to have joined the ring after the layout with this number. */
bool member_joined_after(const struct judgement *judgement, const struct judged_member *member,
                         uint64_t layout);
/* Returns the word by which a suggested command names the member: its name, or its id if the name
 * also fits another member. The result is one of quote.h. */
const char *member_word(const struct judgement *judgement, const struct judged_member *member);
/* Returns true if the member is in a live layout, and `word` is its name or id. */
bool member_is_placed_as(const struct judged_member *member, const char *word);
bool members_share_address(const struct judged_member *one, const struct judged_member *other);
/* Adds a name to a list, which stays sorted and without duplicates. */
void names_insert(struct arena *arena, struct text_list *names, const char *name);
/* Returns true if the member's report is of a release that lacks some of the evidence. */
bool member_is_too_old(const struct judged_member *member);
/* Returns true if this entry of `protocol_waits_for` names a process of an older release. */
bool blocker_is_older(const struct blocker_info *blocker);
/* Returns true if the member is a client that has neither answered, stopped nor restarted. */
bool member_is_silent_client(const struct judgement *judgement, const struct judged_member *member);
/* Warns about storage nodes and clients that do not answer, are refused, or are too old. */
void judge_members(struct judgement *judgement);
void describe_members(struct judgement *judgement); /* sets "members" */

/* ---- absent.c and refusals.c, the first steps of judge_members() ---- */

void judge_absent_nodes(struct judgement *judgement);
/* Returns since when a storage node is down, or NULL if it is not, or that is unknown. */
struct down_info *describe_outage(const struct judgement *judgement,
                                  const struct judged_member *node);
/* Warns about members that are refused, refuse the others, or are not ready. */
void judge_admissions(struct judgement *judgement);
/* Returns true if the member has not answered, but a process at its address refuses Hellos. */
bool member_refuses(const struct judgement *judgement, const struct judged_member *member);

/* ---- remedies.c ---- */

/* Returns true if any member reports a health warning of this kind. */
bool any_member_reports(const struct judgement *judgement, const char *what);
/* Returns true if members keep each other out after a restore. They then seem dead, but run. */
bool histories_differ(const struct judgement *judgement);
/* Returns the remedy for a record of the cluster that could not be read. */
const char *advise_on_unread_record(const struct judgement *judgement);
/* Returns true if the node has left the ring, but its disk keeps it from finishing that. What it
 * reports of layouts and of its work is then outdated for good. */
bool member_is_stranded(const struct judgement *judgement, const struct judged_member *member);
/* Returns true if a health warning about `subject`, which may be NULL, no longer applies, or
 * judge_former_nodes() replaces it. */
bool trouble_is_superseded(const struct judgement *judgement, const struct judged_member *subject,
                           const char *what);
/* Warns about the running nodes that have left the ring, and have a full or failing disk. */
void judge_former_nodes(struct judgement *judgement);
/* Replaces the remedy of a health warning about `subject`, which may be NULL, if it would force out
 * a running node, stop one that the quorum needs, or cannot work while a node is down. */
void remedy_make_safe(const struct judgement *judgement, const struct judged_member *subject,
                      const char *what, struct warning_line *line);

/* ---- routine.c ---- */

/* Returns for how long a rebalance or a fetch has made no progress, or 0 if it is not stuck. */
uint64_t routine_stuck_s(const struct judgement *judgement);
/* Returns the node that has waited longest for its records or chunks, if that is too long. */
const struct judged_member *routine_stuck_receiver(const struct judgement *judgement);
/* Returns true if the node's hints, if it has any, are few and recent, and their targets run. */
bool routine_has_only_fresh_hints(const struct judgement *judgement,
                                  const struct status_report *status);
/* Returns true if the member has chunks to fetch, or another member has hints for it. */
bool member_lacks_writes(const struct judgement *judgement, const struct judged_member *member);
/* Returns true if all data can be read, and each node's work is planned or minor, and advances.
 * Minor work is routine only if every acknowledged write is on two machines meanwhile. */
bool routine_covers_all_work(const struct judgement *judgement);
/* Returns true during a join, a decommission or a change of copies. */
bool routine_has_planned_work(const struct judgement *judgement);

/* ---- witness.c ---- */

/* The members of the newest layout by role. Those that are up have given a report. */
struct ring_roles {
    size_t data, data_up;
    size_t witnesses, witnesses_up; /* that own partitions */
    size_t standby;
    size_t data_copies; /* of a large file */
};

struct ring_roles ring_roles_of(const struct judgement *judgement);
bool member_is_witness(const struct judged_member *member);
/* Formats the roles as "2 of 2 data nodes and a witness". The layout has some witness. */
void format_roles(const struct ring_roles *roles, char ret[NAMES_SIZE]);
/* Warns while new data has one copy, and about witnesses that should not be on standby. */
void judge_witnesses(struct judgement *judgement);

/* ---- tolerance.c ---- */

/* Of a replicated partition in a layout without witnesses. */
struct layout_quorums {
    size_t replicas;
    size_t put;     /* acknowledge a put */
    size_t service; /* are needed for both reads and writes */
};

struct layout_quorums layout_quorums_of(const struct layout_info *layout);
/* Returns the verdict's "tolerance". Call this after all warnings have been added. */
struct tolerance_info describe_tolerance(const struct judgement *judgement);

/* ---- the other steps ---- */

void judge_troubles(struct judgement *judgement); /* nodes.c: the members' own warnings */
void judge_work(struct judgement *judgement);     /* nodes.c: rebalance, catch-up, hints */
/* summary.c: a survey that is worse than the layout promises, and that no warning explains */
void judge_tolerance(struct judgement *judgement);
void judge_upgrade_hold(struct judgement *judgement);
void judge_clock(struct judgement *judgement);
void judge_clock_offsets(struct judgement *judgement); /* also sets each `clock_offset_ms` */
void judge_quotas(struct judgement *judgement);
void judge_buckets(struct judgement *judgement);
void judge_trash(struct judgement *judgement); /* also sets "trash" */
/* summary.c: the survey of the fault tolerance; all its fields are unknown if there is none */
const struct survey_info *judgement_survey(const struct judgement *judgement);
/* summary.c: true if the survey has found that all data survives the loss of any one node */
bool survey_proves_second_copy(const struct judgement *judgement);
/* nodes.c: the remedy of a warning about the work of the node with this report, or of any for NULL
 */
const char *advise_on_work(const struct judgement *judgement, const struct status_report *status);
/* nodes.c: a warning so far about a device that can hold up the work of any node, or NULL */
const struct warning_info *work_obstacle(const struct judgement *judgement);
/* nodes.c: 0 for a release without pack files, whose chunks arrive with their records */
unsigned long long node_chunks_to_fetch(const struct status_report *status);
/* nodes.c: true if the report shows data that moves, and does not wait for a node that is down */
bool node_moves_data(const struct status_report *status);
/* Returns the number of its partitions in the newest layout on which the node has not caught up. */
uint64_t node_partitions_awaited(const struct status_report *status);
/* stall.c: true, with a sentence that has the measured cause, if routine_stuck_s() is not 0 */
bool stall_describe(const struct judgement *judgement, char ret[STALL_TEXT_SIZE]);
void judge_rebalance(struct judgement *judgement); /* sets "rebalance" while one is running */
void judge_secrets(struct judgement *judgement);
void judge_jobs(struct judgement *judgement);    /* also sets "backup", "mirrors" and "snapshots" */
void write_summary(struct judgement *judgement); /* sets all fields that sum up the others */

#endif
