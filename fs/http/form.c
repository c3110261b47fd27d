/* form: POST / with the fields `key` and `value`, as a browser's form or `curl -d` sends them. */
#include "http/exchange.h"
#include "http/fields.h"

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

void form_serve(struct exchange *exchange)
{
    const char *type = exchange_header(exchange, "Content-Type");
    struct fields fields = {.malformed = false};
    if (exchange->path[0] == '\0' && type && exchange->body)
        fields_read(slice_str(type), blob_slice(exchange->body), &fields);
    if (fields.malformed || fields.key.size == 0 || !fields.has_value) {
        reply_problem(exchange, 400, "POST / needs a form with the fields key and value%s",
                      fields.malformed ? ", each once and well-formed" : "");
    } else {
        form_store(exchange, buf_slice(&fields.key), buf_slice(&fields.value));
    }
    fields_free(&fields);
}
