/* submit: sends the file layer's requests to the store (store_interface.h). A request that cannot
 * be sent still gets its callback later, like any other, so that callers have only one completion
 * path. */
#include "fs/core/store/directory_delegation.h"
#include "fs/core/store/pending_file_cleanups.h"
#include "fs/core/store/metadata_prefetch.h"

#include "base/hash.h"
#include "base/name_quoting.h"
#include "rules/request_flags.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { BUSY_PAUSE_MS = 5, DEAD_MS = 5000, SILENT_MS = 3000 };

#define MAJORITY_ASK_NS  (500 * 1000000ull)
#define MAJORITY_HOPE_NS (10 * 1000000000ull)

/* A request under way; a copy of it is made only for a listing, or when it has to wait. */
struct submission {
    struct fs *fs;
    toystore_done_fn *done;
    void *arg;
    struct toystore_request *copy;
    uint64_t until_ns;
    uint32_t *mark;    /* for a put: the change counter of the key's directory (directory_mark()) */
    uint64_t key_hash; /* for a put: hash of the key */
    int error;
};

static void try_again(void *arg);

/* Returns true if the result only shows how far a listing has come among deleted names. The listing
 * then goes on from there, with its full time. */
static bool continues_listing(struct submission *submission, const struct toystore_result *result)
{
    struct fs *fs = submission->fs;
    if (submission->copy == NULL || submission->copy->type != TOYSTORE_LIST ||
        result->status != TOYSTORE_OK || result->entry_count != 1 ||
        result->entries[0].name.size != 0 || !result->more)
        return false;
    submission->copy->after = result->entries[0].cookie;
    submission->until_ns = fs_now_ns(fs) + (uint64_t)fs->config.timeout_ms * 1000000;
    fs->store.listed_ns = fs_clock_ns(fs);
    fs->face.after(fs->face.arg, 0, try_again, submission);
    return true;
}

static void finish(void *arg, const struct toystore_result *result)
{
    struct submission *submission = arg;
    struct fs *fs = submission->fs;
    fs->store.heard_ns = fs_now_ns(fs);
    if (continues_listing(submission, result))
        return;
    assert(fs->store.under_way > 0);
    if (--fs->store.under_way == 0)
        waitq_wake(&fs->store.idle, 0);
    if (submission->mark)
        ++*submission->mark;
    if (submission->mark && result->status == TOYSTORE_OK)
        fs->store.last_puts[submission->key_hash % MARKS] =
            (struct last_put){submission->key_hash, result->op};
    if (submission->done)
        submission->done(submission->arg, result);
    free(submission->copy);
    free(submission);
}

static enum toystore_status status_of(int error)
{
    switch (error) {
    case -EINVAL:
        return TOYSTORE_INVALID;
    case -ESHUTDOWN:
        return TOYSTORE_STOPPING;
    default:
        return TOYSTORE_BUSY;
    }
}

static void refused(void *arg)
{
    struct submission *submission = arg;
    struct toystore_result result = {.status = status_of(submission->error),
                                     .message = "the request could not be sent"};
    finish(submission, &result);
}

/* One block of memory: the request, then its bytes. */
static struct toystore_request *copy_request(const struct toystore_request *request)
{
    size_t matches = request->match_count * sizeof *request->match;
    size_t ops = request->key_ops ? request->key_count * sizeof *request->key_ops : 0;
    size_t size = sizeof *request + matches + ops + request->key.size + request->value.size +
                  request->extra.size;
    for (size_t i = 0; i < request->key_count; i++)
        size += sizeof *request->keys + request->keys[i].size;
    uint8_t *at = base_alloc(size);
    struct toystore_request *copy = (void *)at;
    *copy = *request;
    at += sizeof *request;
    struct toystore_bytes *keys = (void *)at;
    at += request->key_count * sizeof *keys;
    if (matches)
        memcpy(at, request->match, matches);
    copy->match = (const void *)at;
    at += matches;
    if (ops) {
        memcpy(at, request->key_ops, ops);
        copy->key_ops = (const void *)at;
        at += ops;
    }
    for (size_t i = 0; i < request->key_count + 3; i++) {
        struct toystore_bytes from = i == 0   ? request->key
                                     : i == 1 ? request->value
                                     : i == 2 ? request->extra
                                              : request->keys[i - 3];
        if (from.size)
            memcpy(at, from.data, from.size);
        *(i == 0   ? &copy->key
          : i == 1 ? &copy->value
          : i == 2 ? &copy->extra
                   : &keys[i - 3]) = (struct toystore_bytes){at, from.size};
        at += from.size;
    }
    copy->keys = keys;
    return copy;
}

/* Hands a request to the store. Returns 0 or a negative errno. */
static int send_to_store(struct submission *submission, const struct toystore_request *request)
{
    struct fs *fs = submission->fs;
    if (!fs_delegates(fs))
        return fs->face.submit(fs->face.arg, request, finish, submission);
    struct toystore_request marked = *request;
    marked.attributes.flags |= REQUEST_OF_HOLDER;
    return fs->face.submit(fs->face.arg, &marked, finish, submission);
}

static void try_later(struct submission *submission, const struct toystore_request *request,
                      int error)
{
    struct fs *fs = submission->fs;
    submission->error = error;
    if (error != -EBUSY || fs_now_ns(fs) >= submission->until_ns) {
        if (error == -EBUSY)
            fs_log_late(fs, "request", slice_from(request->key), fs->config.timeout_ms,
                        "it was never sent, because this process has too many requests in flight");
        fs->face.after(fs->face.arg, 0, refused, submission);
        return;
    }
    if (submission->copy == NULL)
        submission->copy = copy_request(request);
    fs->face.after(fs->face.arg, BUSY_PAUSE_MS, try_again, submission);
}

static void try_again(void *arg)
{
    struct submission *submission = arg;
    int error = send_to_store(submission, submission->copy);
    if (error < 0)
        try_later(submission, submission->copy, error);
}

/* What was asked for ahead is there, and with it the answer to this. */
static void ahead_came(void *arg, int error)
{
    (void)error;
    try_again(arg);
}

/* Nodes that start again one after the other are worth waiting for: what became of a put that was
 * cut off is known only then. A majority that has been dead for a while is not. */
static unsigned patience_ms(struct fs *fs)
{
    uint64_t now_ns = fs_now_ns(fs);
    if (fs->store.majority_ns == 0 || now_ns - fs->store.majority_asked_ns >= MAJORITY_ASK_NS) {
        fs->store.majority_asked_ns = now_ns;
        if (fs->store.majority_ns == 0 || fs->face.majority == NULL ||
            fs->face.majority(fs->face.arg))
            fs->store.majority_ns = now_ns;
    }
    unsigned timeout_ms = fs->config.timeout_ms;
    bool dead = now_ns - fs->store.majority_ns >= MAJORITY_HOPE_NS;
    return dead && timeout_ms > DEAD_MS ? DEAD_MS : timeout_ms;
}

static bool is_by_name(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT || request->type == TOYSTORE_GET ||
           request->type == TOYSTORE_STAT;
}

void fs_submit(struct fs *fs, struct toystore_request *request, toystore_done_fn *done, void *arg)
{
    struct submission *submission = base_alloc(sizeof *submission);
    *submission = (struct submission){.fs = fs, .done = done, .arg = arg};
    submission->until_ns = fs_now_ns(fs) + (uint64_t)fs->config.timeout_ms * 1000000;
    leftovers_join(fs);
    if (fs->store.under_way++ == 0)
        fs->store.heard_ns = fs_now_ns(fs);
    if (request->strict == 0 && is_by_name(request))
        request->strict = *locked_beside(fs, slice_from(request->key)) > 0;
    if (request->deadline_ms == 0)
        request->deadline_ms = patience_ms(fs);
    if (request->type == TOYSTORE_PUT) {
        submission->mark = directory_mark(fs, key_parent_of(slice_from(request->key)));
        ++*submission->mark;
        submission->key_hash = hash64(slice_from(request->key));
    }
    if (request->type == TOYSTORE_LIST) {
        request->attributes.flags |= LIST_IN_STEPS;
        submission->copy = copy_request(request);
    }
    if (prefetch_wait(fs, request, ahead_came, submission)) {
        if (submission->copy == NULL)
            submission->copy = copy_request(request);
        return;
    }
    int error = send_to_store(submission, request);
    if (error < 0)
        try_later(submission, request, error);
}

void fs_get(struct fs *fs, struct slice key, int strict, toystore_done_fn *done, void *arg)
{
    struct toystore_request request = {
        .type = TOYSTORE_GET, .key = bytes_of(key), .strict = strict};
    fs_submit(fs, &request, done, arg);
}

void fs_delete(struct fs *fs, struct slice key, const struct toystore_op *version,
               toystore_done_fn *done, void *arg)
{
    struct match match;
    match_of(&match, version, NULL);
    struct toystore_request request = put_over(key, TOYSTORE_TOMBSTONE, &match);
    fs_submit(fs, &request, done, arg);
}

/* A death is known some seconds late. */
bool store_is_silent(struct fs *fs)
{
    uint64_t silent_ns = fs->store.under_way > 0 ? fs_now_ns(fs) - fs->store.heard_ns : 0;
    return silent_ns > SILENT_MS * 1000000ull ||
           (fs->face.majority && !fs->face.majority(fs->face.arg));
}

/* The one place where the store's words become the kernel's. "Could not ask" is never ENOENT. */
int error_of(const struct toystore_result *result)
{
    switch (result->status) {
    case TOYSTORE_OK:
        return 0;
    case TOYSTORE_NOT_FOUND:
        return -ENOENT;
    case TOYSTORE_CONFLICT:
        return -EEXIST;
    case TOYSTORE_INDETERMINATE:
    case TOYSTORE_TIMEOUT:
        return -ETIMEDOUT;
    case TOYSTORE_INVALID:
        return -EINVAL;
    case TOYSTORE_TOO_LARGE:
        return -EFBIG;
    case TOYSTORE_IS_DIRECTORY:
        return -EISDIR;
    case TOYSTORE_NOT_DIRECTORY:
        return -ENOTDIR;
    case TOYSTORE_RESERVED:
        return -EPERM;
    case TOYSTORE_NO_SPACE:
        return -ENOSPC;
    case TOYSTORE_EXPIRED:
        return -ESTALE;
    default:
        return -EIO;
    }
}

struct toystore_op fs_session(struct fs *fs)
{
    struct toystore_op session = fs->face.op_new(fs->face.arg);
    session.sequence = 0;
    return session;
}

int64_t fs_wall_ns(struct fs *fs)
{
    return fs->face.wall_ns(fs->face.arg);
}

uint64_t fs_clock_ns(const struct fs *fs)
{
    return fs->face.now_ns(fs->face.arg);
}

uint64_t fs_now_ns(struct fs *fs)
{
    fs->store.now_ns = max_u64(fs->store.now_ns + 1, fs_clock_ns(fs));
    return fs->store.now_ns;
}

void fs_cancel_timer(struct fs *fs, uint64_t *timer)
{
    if (*timer != 0)
        fs->face.cancel(fs->face.arg, *timer);
    *timer = 0;
}

struct pause {
    struct fs *fs;
    void (*resume)(void *arg);
    void *arg;
};

static void pause_on_timer(void *arg)
{
    struct pause pause = *(struct pause *)arg;
    free(arg);
    assert(pause.fs->store.pauses > 0);
    if (--pause.fs->store.pauses == 0)
        waitq_wake(&pause.fs->store.idle, 0);
    pause.resume(pause.arg);
}

void fs_pause(struct fs *fs, unsigned ms, void (*resume)(void *arg), void *arg)
{
    struct pause pause = {fs, resume, arg};
    fs->store.pauses++;
    fs->face.after(fs->face.arg, ms, pause_on_timer, base_copy(&pause, sizeof pause));
}

struct toystore_attributes fs_root_attributes(struct fs *fs, mode_t mode)
{
    struct toystore_attributes attributes = {
        .mode = mode, .uid = fs->config.root_uid, .gid = fs->config.root_gid};
    attributes.atime_ns = attributes.mtime_ns = attributes.ctime_ns = fs_wall_ns(fs);
    return attributes;
}

uint32_t *directory_mark(struct fs *fs, struct slice directory)
{
    return &fs->store.marks[hash64(directory) % MARKS];
}

struct toystore_op last_put_take(struct fs *fs, struct slice key)
{
    uint64_t hash = hash64(key);
    struct last_put *slot = &fs->store.last_puts[hash % MARKS], last = *slot;
    if (last.key_hash != hash)
        return (struct toystore_op){0};
    *slot = (struct last_put){0};
    return last.op;
}

uint32_t *locked_beside(struct fs *fs, struct slice key)
{
    return &fs->store.beside[hash64(key_parent_of(key)) % MARKS];
}

void slice_free(struct slice owned)
{
    union {
        const uint8_t *bytes;
        void *memory;
    } pointer = {.bytes = owned.data};
    free(pointer.memory);
}

void slice_replace(struct slice *key, struct slice with)
{
    struct slice old = *key;
    *key = slice_of(base_string(with), with.size);
    slice_free(old);
}

bool fs_allows(const struct fs *fs, enum protocol_allows what)
{
    return fs->face.protocol && fs->face.protocol(fs->face.arg) >= (unsigned)what;
}

void answer_error(int error, fs_done_fn *done, void *arg)
{
    assert(error < 0);
    struct fs_answer answer = {.error = error};
    done(arg, &answer);
}

void answer_ok(fs_done_fn *done, void *arg)
{
    struct fs_answer answer = {0};
    done(arg, &answer);
}

void fs_log(struct fs *fs, int level, const char *format, ...)
{
    if (fs->config.log == NULL)
        return;
    char line[512];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    fs->config.log(fs->config.arg, level, line);
}

void fs_log_late_summary(struct fs *fs, bool ends)
{
    char summary[LOG_LIMIT_LINE_SIZE];
    if (fs->late_calls.suppressed > 0 &&
        log_limit_summary(&fs->late_calls, ends ? UINT64_MAX : fs_clock_ns(fs) / 1000, summary))
        fs_log(fs, 1, "%s", summary);
}

void fs_log_late(struct fs *fs, const char *operation, struct slice key, uint64_t waited_ms,
                 const char *cause)
{
    enum { SHOWN_MAX = 160 }; /* of a longer path, the line has the end */
    char line[LOG_LIMIT_LINE_SIZE];
    const char *path = key.size > 0 ? quote_name_bytes(key) : "/";
    size_t omitted = strlen(path) - min_size(strlen(path), SHOWN_MAX);
    snprintf(line, sizeof line, "%s of %s%s failed after %.1f s: %s; see toystore status",
             operation, omitted > 0 ? "..." : "", path + omitted, (double)waited_ms / 1000, cause);
    fs_log_late_summary(fs, false);
    if (log_limit_admit(&fs->late_calls, fs_clock_ns(fs) / 1000, waited_ms, line))
        fs_log(fs, 1, "%s", line);
}

void fs_trace(struct fs *fs, struct slice key, const char *operation, const char *from,
              const char *to)
{
    if (fs->config.trace)
        fs_log(fs, 3, "%s %.*s: %s -> %s", operation, (int)key.size,
               key.size ? (const char *)key.data : "", from, to);
}
