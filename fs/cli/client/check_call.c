/* Starts a check at the node, polls it, and reads its findings; see check_call.h. */
#include "cli/client/check_call.h"

#include "cli/client/remote_priv.h"
#include "cli/client/waiting.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { POLL_MIN_MS = 10, POLL_MAX_MS = 200, BAR_WIDTH = 30 };

struct call {
    struct check_report *report;
    struct check_reply reply; /* its slices are valid only in the callback */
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

static bool take_result(struct check_report *report, const struct check_reply *reply)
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

static void call_on_reply(struct pending *pending, const struct frame *frame)
{
    struct call *call = pending->done_arg;
    call->answered = true;
    if (frame->failed && frame->error_status == TOYSTORE_NO_METHOD)
        fail(call, slice_str("the node runs an older toystore; upgrade all members"));
    else if (frame->failed && frame->error_message.size > 0)
        fail(call, frame->error_message);
    else if (frame->failed)
        fail(call, slice_str(toystore_status_meaning(frame->error_status)));
    else if (!check_reply_decode(frame->result, &call->reply) ||
             (call->reply.done && !take_result(call->report, &call->reply)))
        fail(call, slice_str("the node's reply is malformed"));
}

static void ask(struct remote *remote, struct call *call, const struct check_request *request)
{
    struct buf params = {0};
    check_request_encode(&params, request);
    struct pending *pending = remote_send(remote, METHOD_CHECK, buf_slice(&params));
    buf_free(&params);
    pending->answered = call_on_reply;
    pending->done_arg = call;
    call->answered = false;
    if (!remote_run(remote, &call->answered))
        fail(call, slice_str(remote_error(remote)));
}

static void draw(const struct check_reply *reply)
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
    const struct check_reply *reply = &call->reply;
    if (stall_ms(stall, (uint64_t)reply->pass << 32 | reply->permille) > WAITING_STALLED_MS) {
        fail(call, slice_str("the check has stopped making progress; see toystore status"));
        return false;
    }
    waiting_for("the check of the files (%u %% done)", (unsigned)reply->permille / 10);
    waiting_sleep(ms);
    return true;
}

void check_call(struct remote *remote, const char *path, const char *prefix,
                struct check_report *ret)
{
    struct call call = {.report = ret};
    bool is_terminal = isatty(STDERR_FILENO) == 1, has_drawn = false;
    struct stall stall = {0};
    *ret = (struct check_report){0};
    waiting_for("the check of the files");
    ask(remote, &call,
        &(struct check_request){
            .action = CHECK_START, .path = slice_str(path), .prefix = slice_str(prefix)});
    for (uint64_t ms = POLL_MIN_MS; !call.failed; ms = min_u64(2 * ms, POLL_MAX_MS)) {
        if (is_terminal)
            draw(&call.reply);
        has_drawn = is_terminal;
        if (call.reply.done && call.reply.findings.count == 0)
            break;
        if (!call.reply.done && !pause_unless_stalled(&call, &stall, (unsigned)ms))
            break;
        uint32_t first = (uint32_t)(ret->finding_count + ret->grace.files);
        ask(remote, &call,
            &(struct check_request){.action = CHECK_POLL, .id = call.reply.id, .first = first});
    }
    waiting_end();
    if (has_drawn)
        fputc('\n', stderr);
}

void check_report_free(struct check_report *report)
{
    arena_free(&report->arena);
    free(report->findings);
}
