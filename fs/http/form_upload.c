/* form_upload: POST / with the fields `key` and `value`, as a browser's form or `curl -d` sends
 * them. */
#include "http/request_state.h"
#include "http/form_fields.h"

#include "base/bulk_buffer.h"
#include "embed/bulk_threads_for_servers.h"
#include "rules/key.h"

#include <stdlib.h>

static void form_on_stored(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    if (result->error < 0)
        reply_failure(exchange, result);
    else
        reply_text(exchange, 200, "text/plain; charset=utf-8", slice_str("OK\n"));
    exchange_wake(exchange);
}

static void form_store(struct exchange *exchange, struct slice key, struct slice value)
{
    char problem[160];
    enum toystore_status status = key_check(key, problem, sizeof problem);
    if (status != TOYSTORE_OK) {
        reply_problem(exchange, status == TOYSTORE_TOO_LARGE ? 413 : 400, "%s", problem);
        return;
    }
    char *text = base_string(key);
    vfs_put(exchange_call(exchange), (struct vfs_path){.text = text, .flags = VFS_MAKE_PARENTS},
            VFS_OVERWRITE, NULL, value, form_on_stored, exchange);
    free(text);
}

struct form {
    struct exchange *exchange;
    char *type; /* the Content-Type header; NULL: the request cannot be a form */
    struct fields fields;
    struct blob *value; /* a copy of the field `value`, which the file layer can keep */
};

static void form_decode(void *arg)
{
    struct form *form = arg;
    if (form->type)
        fields_read(slice_str(form->type), blob_slice(form->exchange->body), &form->fields);
    form->value = bulk_copy(buf_slice(&form->fields.value));
}

static void form_on_decoded(void *arg)
{
    struct form *form = arg;
    struct exchange *exchange = form->exchange;
    const struct fields *fields = &form->fields;
    if (exchange_returned(exchange)) {
        if (fields->malformed || fields->key.size == 0 || !fields->has_value)
            reply_problem(exchange, 400, "POST / needs a form with the fields key and value%s",
                          fields->malformed ? ", each once and well-formed" : "");
        else
            form_store(exchange, buf_slice(&fields->key), blob_slice(form->value));
        if (exchange->response)
            exchange_wake(exchange);
    }
    fields_free(&form->fields);
    blob_unref(&form->value);
    free(form->type);
    free(form);
}

void form_serve(struct exchange *exchange)
{
    const char *type = exchange_header(exchange, "Content-Type");
    struct form *form = base_alloc(sizeof *form);
    form->exchange = exchange;
    if (exchange->path[0] == '\0' && type && exchange->body)
        form->type = base_string(slice_str(type));
    exchange_call(exchange);
    node_compute(http_node(exchange->http), blob_slice(exchange->body).size, form_decode,
                 form_on_decoded, form);
}
