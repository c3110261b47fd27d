/* Starts a check at the node, polls it, and reads its findings; see consistency_check_rpc.h. */
#include "client/health/consistency_check_rpc.h"

#include "client/connection/remote_priv.h"
#include "client/wait_messages.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { POLL_MIN_MS = 10, POLL_MAX_MS = 200, BAR_WIDTH = 30 };
enum { RECONNECT_PAUSE_MS = 1000, RECONNECT_MAX_MS = 600000 };
enum { VAIN_RESTARTS_MAX = 3 }; /* in a row, so that a check that kills its node ends */

struct call {
    struct remote *remote;
    bool owns_remote;
    struct check_report *report;
    /* The last reply; its slices are valid only in the callback. */
    struct check_progress_reply reply;
    bool is_resumable; /* true if the node accepts polls on another connection */
    struct stall age;  /* measures the time since the call began */
    /* The request that starts the check; after its reply, it has the first check's id. */
    struct continue_check_request start;
    bool has_checkpoints; /* true if the node can continue an interrupted check */
    uint64_t continued_s; /* age of a check that continued from a checkpoint; otherwise 0 */
    /* Furthest progress at which the node lost the check: pass << 32 | permille. */
    uint64_t farthest;
    unsigned vain_restarts;
    enum toystore_status refusal; /* error status of the last request, or TOYSTORE_OK */
    bool answered, failed;
};

static void fail(struct call *call, struct slice why)
{
    call->failed = true;
    call->report->summary.problem = arena_copy(&call->report->arena, why);
}

static void note_grace(struct check_report *report, const struct check_finding *finding)
{
    report->grace.files++;
    report->grace.seconds = max_u64(report->grace.seconds, finding->have);
    if (finding->entry.size > 0)
        report->grace.mount = finding->entry;
}

static bool take_result(struct check_report *report, const struct check_progress_reply *reply)
{
    struct cursor cursor = cursor_of(arena_copy(&report->arena, reply->findings.items));
    if (reply->findings.count > reply->findings.items.size ||
        !check_summary_decode(arena_copy(&report->arena, reply->summary), &report->summary))
        return false;
    report->findings =
        base_realloc(report->findings, (report->finding_count + reply->findings.count + 1) *
                                           sizeof *report->findings);
    for (uint32_t i = 0; i < reply->findings.count; i++) {
        struct check_finding *finding = &report->findings[report->finding_count];
        if (!check_finding_read(&cursor, finding) || finding->kind >= CHECK_UNREFERENCED)
            return false;
        if (finding->kind == CHECK_UNREACHABLE_FILE && finding->have > 0)
            note_grace(report, finding);
        else
            report->finding_count++;
    }
    return true;
}

static bool decode_reply(struct call *call, struct slice bytes)
{
    struct check_reply old;
    struct check_continued_reply longest;
    call->has_checkpoints = check_continued_reply_decode(bytes, &longest);
    call->continued_s = call->has_checkpoints ? longest.continued_s : 0;
    call->is_resumable = check_progress_reply_decode(bytes, &call->reply);
    if (call->is_resumable || !check_reply_decode(bytes, &old))
        return call->is_resumable;
    call->reply =
        (struct check_progress_reply){.id = old.id,
                                      .pass = old.pass,
                                      .permille = old.permille,
                                      .done = old.done,
                                      .summary = old.summary,
                                      .findings = old.findings,
                                      .progress = (uint64_t)old.pass << 32 | old.permille};
    return true;
}

static void call_on_reply(struct pending *pending, const struct frame *frame)
{
    struct call *call = pending->done_arg;
    call->answered = true;
    call->refusal = frame->failed ? frame->error_status : TOYSTORE_OK;
    if (frame->failed && frame->error_status == TOYSTORE_NO_METHOD)
        fail(call, slice_str("the node runs an older toystore; upgrade all members"));
    else if (frame->failed && frame->error_message.size > 0)
        fail(call, frame->error_message);
    else if (frame->failed)
        fail(call, slice_str(toystore_status_meaning(frame->error_status)));
    else if (!decode_reply(call, frame->result) ||
             (call->reply.done && !take_result(call->report, &call->reply)))
        fail(call, slice_str("the node's reply is malformed"));
}

/* Sends one check request, or with NULL call->start, and waits for its reply. Returns false if the
 * connection is lost. */
static bool ask_once(struct call *call, const struct check_request *request)
{
    struct buf params = {0};
    if (request != NULL)
        check_request_encode(&params, request);
    else
        continue_check_request_encode(&params, &call->start);
    struct pending *pending = remote_send(call->remote, METHOD_CHECK, buf_slice(&params));
    buf_free(&params);
    pending->answered = call_on_reply;
    pending->done_arg = call;
    call->answered = false;
    call->refusal = TOYSTORE_OK;
    return remote_run(call->remote, &call->answered) || call->answered;
}

static bool reconnect(struct call *call)
{
    char error[sizeof call->remote->error];
    struct remote *remote = remote_open(call->remote->node, error, sizeof error);
    if (remote == NULL)
        return false;
    if (call->remote->strict)
        remote_be_strict(remote);
    remote_be_at(remote, remote_at_us(call->remote));
    if (call->owns_remote)
        remote_close(call->remote);
    call->remote = remote;
    call->owns_remote = true;
    return true;
}

/* Sends a check request, and reconnects if needed. Retries for as long as the check has run, up to
 * ten minutes, since the node keeps an unattended check alive that long. */
static void ask(struct call *call, const struct check_request *request)
{
    uint64_t age_ms = stall_ms(&call->age, 1);
    if (ask_once(call, request))
        return;
    struct stall outage = {0};
    while (call->is_resumable && stall_ms(&outage, 1) < min_u64(age_ms, RECONNECT_MAX_MS)) {
        if (reconnect(call) && ask_once(call, request))
            return;
        waiting_sleep(RECONNECT_PAUSE_MS);
    }
    call->failed = true;
    call->refusal = TOYSTORE_OK;
    check_report_lost(call->report, call->remote);
}

/* Starts the check again at a node that has lost it, which continues from its checkpoint. */
static void restart(struct call *call)
{
    uint64_t reached = (uint64_t)call->reply.pass << 32 | call->reply.permille;
    uint64_t patience_ms = min_u64(stall_ms(&call->age, 1), RECONNECT_MAX_MS);
    struct stall outage = {0};
    call->vain_restarts = reached > call->farthest ? 0 : call->vain_restarts + 1;
    call->farthest = max_u64(call->farthest, reached);
    if (call->vain_restarts >= VAIN_RESTARTS_MAX)
        return;
    do {
        if (call->refusal == TOYSTORE_BUSY)
            waiting_sleep(POLL_MAX_MS);
        check_report_free(call->report);
        *call->report = (struct check_report){0};
        call->failed = false;
        ask(call, NULL);
    } while (call->refusal == TOYSTORE_BUSY &&
             stall_ms(&outage, 1) < max_u64(patience_ms, WAITING_BLOCKED_MS));
}

static void draw(const struct check_progress_reply *reply)
{
    char bar[BAR_WIDTH + 1] = {0};
    unsigned permille = reply->done ? 1000 : reply->permille;
    for (unsigned i = 0; i < BAR_WIDTH; i++)
        bar[i] = i < permille * BAR_WIDTH / 1000 ? '#' : '.';
    fprintf(stderr, "\r%-10s [%s] %3u %%", reply->pass > 1 ? "confirming" : "checking", bar,
            permille / 10);
}

static bool pause_unless_stalled(struct call *call, struct stall *stall, unsigned ms)
{
    const struct check_progress_reply *reply = &call->reply;
    if (stall_ms(stall, reply->progress) > WAITING_STALLED_MS) {
        fail(call, slice_str("the check has stopped making progress; see toystore status"));
        return false;
    }
    waiting_for("the check of the files (%u %% done)", (unsigned)reply->permille / 10);
    waiting_sleep(ms);
    return true;
}

struct remote *check_call(struct remote *remote, const char *path, const char *prefix,
                          bool continues, struct check_report *ret)
{
    struct call call = {.remote = remote,
                        .report = ret,
                        .start = {.action = CHECK_START,
                                  .path = slice_str(path),
                                  .prefix = slice_str(prefix),
                                  .continues = continues}};
    bool is_terminal = isatty(STDERR_FILENO) == 1, has_drawn = false;
    bool may_announce = continues;
    struct stall stall = {0};
    *ret = (struct check_report){0};
    waiting_for("the check of the files");
    ask(&call, NULL);
    call.start.id = call.reply.id;
    for (uint64_t ms = POLL_MIN_MS; !call.failed; ms = min_u64(2 * ms, POLL_MAX_MS)) {
        if (may_announce && call.continued_s > 0)
            fprintf(stderr, "%stoystore: continuing the interrupted check that began %llu s ago\n",
                    has_drawn ? "\r" : "", (unsigned long long)call.continued_s);
        may_announce = may_announce && call.continued_s == 0;
        if (is_terminal)
            draw(&call.reply);
        has_drawn = is_terminal;
        if (call.reply.done && call.reply.findings.count == 0)
            break;
        if (!call.reply.done && !pause_unless_stalled(&call, &stall, (unsigned)ms))
            break;
        uint32_t first = (uint32_t)(ret->finding_count + ret->grace.files);
        ask(&call,
            &(struct check_request){.action = CHECK_POLL, .id = call.reply.id, .first = first});
        if (call.refusal == TOYSTORE_NOT_FOUND && call.has_checkpoints)
            restart(&call);
    }
    waiting_end();
    if (has_drawn)
        fputc('\n', stderr);
    return call.owns_remote ? call.remote : NULL;
}

void check_report_lost(struct check_report *report, const struct remote *remote)
{
    char text[1024];
    snprintf(text, sizeof text,
             "lost the connection to %.300s (%.300s); if that node has stopped, see its log and "
             "start it, and then repeat the command",
             remote->node, remote_error(remote));
    report->summary.problem = arena_copy(&report->arena, slice_str(text));
}

void check_report_free(struct check_report *report)
{
    arena_free(&report->arena);
    free(report->findings);
}
