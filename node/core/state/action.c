/* action: the queue of what a core asks of its driver, and the batches of writes in it. */
#include "core/state/state.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct action *core_act(struct core *core, enum action_type type)
{
    struct actions *out = core->out;
    assert(out != NULL);
    struct action *action = fifo_push(&out->queue, sizeof *action);
    memset(action, 0, sizeof *action);
    action->type = type;
    if (type == ACTION_MEMBER || type == ACTION_CONNECT)
        core->changed_us = core->now_us;
    return action;
}

bool actions_take(struct actions *actions, struct action *ret_action)
{
    return fifo_pop(&actions->queue, ret_action, sizeof *ret_action);
}

void action_free(struct action *action)
{
    blob_unref(&action->head);
    blob_unref(&action->body);
    blob_unref(&action->key);
    blob_unref(&action->end);
    batch_free(&action->batch);
    if (action->result != NULL) {
        arena_free(&action->result->arena);
        free(action->result);
        action->result = NULL;
    }
    free(action->member);
    action->member = NULL;
    free(action->changed);
    action->changed = NULL;
    free(action->text);
    action->text = NULL;
}

void actions_free(struct actions *actions)
{
    struct action action;
    while (actions_take(actions, &action))
        action_free(&action);
    fifo_free(&actions->queue);
}

/* ---- batches ---- */

static struct batch_write *batch_add(struct batch *batch, enum toystore_space space,
                                     struct slice key)
{
    ARRAY_RESERVE(batch->writes, batch->count, batch->capacity, 6);
    struct batch_write *write = &batch->writes[batch->count++];
    *write = (struct batch_write){.space = space, .key = blob_copy(key)};
    return write;
}

void batch_put(struct batch *batch, enum toystore_space space, struct slice key, struct slice value)
{
    batch_put_blob(batch, space, key, blob_copy(value));
}

void batch_put_blob(struct batch *batch, enum toystore_space space, struct slice key,
                    struct blob *value)
{
    batch_add(batch, space, key)->value = value;
}

void batch_put_parts(struct batch *batch, enum toystore_space space, struct slice key,
                     struct blob *value, struct slice rest, struct blob *rest_in)
{
    struct batch_write *write = batch_add(batch, space, key);
    write->value = value;
    write->rest = rest;
    write->rest_in = blob_ref(rest_in);
}

void batch_join_parts(struct batch_write *write)
{
    if (write->rest_in == NULL)
        return;
    struct buf whole = {0};
    buf_append(&whole, write->value->data, write->value->size);
    buf_append(&whole, write->rest.data, write->rest.size);
    blob_unref(&write->value);
    blob_unref(&write->rest_in);
    write->value = buf_take(&whole);
    write->rest = slice_of(NULL, 0);
}

void batch_remove(struct batch *batch, enum toystore_space space, struct slice key)
{
    batch_add(batch, space, key)->remove = true;
}

void batch_free(struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        blob_unref(&batch->writes[i].key);
        blob_unref(&batch->writes[i].value);
        blob_unref(&batch->writes[i].rest_in);
    }
    free(batch->writes);
    blob_unref(&batch->body.key);
    blob_unref(&batch->body.origin);
    *batch = (struct batch){0};
}

/* ---- words for people ---- */

__attribute__((format(printf, 1, 0))) static char *text_format(const char *format, va_list args)
{
    char text[512];
    vsnprintf(text, sizeof text, format, args);
    return base_string(slice_str(text));
}

void core_log(struct core *core, int level, const char *format, ...)
{
    if (level > core->config.log_level)
        return;
    struct action *action = core_act(core, ACTION_LOG);
    action->level = level;
    va_list args;
    va_start(args, format);
    action->text = text_format(format, args);
    va_end(args);
}

void core_stop(struct core *core, int status, const char *format, ...)
{
    /* A commit that came after the directory was marked clean: this node stops already, and says so
     * once the mark is on the disk. */
    if (core->stopped || status == -ESHUTDOWN)
        return;
    core->stopped = true;
    struct action *action = core_act(core, ACTION_STOP);
    action->status = status;
    va_list args;
    va_start(args, format);
    action->text = text_format(format, args);
    va_end(args);
}

void core_set_ready(struct core *core)
{
    if (core->ready || core->stopping)
        return;
    core->ready = true;
    core_act(core, ACTION_READY);
}
