/* The facts of a bug report; see bug_report_facts.h. A collector's output is a series of strings
 * with a NUL after each. They come in threes: text for the current part, the kind and name of a
 * fact, and its value. A FACT_PART takes the text that has come since the previous one. */
#include "cli/report/bug_report_facts.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void fact_send(enum fact_kind kind, const char *name, const char *value)
{
    printf("%c%c%s%c%s%c", 0, (int)kind, name, 0, value, 0);
    fflush(stdout);
}

void part_send(const char *name_format, ...)
{
    char part_name[256];
    va_list args;
    va_start(args, name_format);
    vsnprintf(part_name, sizeof part_name, name_format, args);
    va_end(args);
    fact_send(FACT_PART, part_name, "");
}

void facts_add(struct facts *facts, enum fact_kind kind, const char *name, const char *value)
{
    if (kind == FACT_PART && value[0] == '\0')
        return;
    for (size_t i = 0; kind != FACT_PART && i < facts->count; i++) {
        const struct fact *known = facts->items[i];
        if (known->kind == kind && strcmp(known->name, name) == 0 &&
            strcmp(known->value, value) == 0)
            return;
    }
    struct fact fact = {kind, base_string(slice_str(name)), base_string(slice_str(value))};
    facts->items = base_realloc(facts->items, (facts->count + 1) * sizeof(struct fact *));
    facts->items[facts->count++] = base_copy(&fact, sizeof fact);
}

/* Consumes and returns the next NUL-terminated string in *rest, or NULL if none is complete. */
static const char *take_string(struct slice *rest)
{
    const char *text = (const char *)rest->data;
    size_t size = rest->size > 0 ? strnlen(text, rest->size) : 0;
    if (size == rest->size)
        return NULL;
    *rest = slice_of(rest->data + size + 1, rest->size - size - 1);
    return text;
}

static void take_output(struct facts *facts, struct slice rest)
{
    struct buf part = {0};
    const char *text, *head, *value;
    while ((text = take_string(&rest)) && (head = take_string(&rest)) && head[0] != '\0' &&
           (value = take_string(&rest))) {
        enum fact_kind kind = (enum fact_kind)head[0];
        buf_append(&part, text, strlen(text));
        if (kind == FACT_PART) {
            buf_append(&part, "", 1);
            value = (const char *)part.blob->data;
            part.size = 0;
        }
        facts_add(facts, kind, head + 1, value);
    }
    buf_free(&part);
}

void facts_collect(struct facts *facts, struct jobs *jobs, unsigned timeout_ms)
{
    jobs_run(jobs, timeout_ms);
    for (size_t i = 0; i < jobs->count; i++) {
        struct job *job = &jobs->items[i];
        take_output(facts, buf_slice(&job->output));
        buf_free(&job->output);
        if (job->status != 0)
            facts_add(facts, FACT_MISSING, job->name, job_failure(job));
    }
    jobs_free(jobs);
}

void facts_free(struct facts *facts)
{
    for (size_t i = 0; i < facts->count; i++) {
        free(facts->items[i]->name);
        free(facts->items[i]->value);
        free(facts->items[i]);
    }
    free(facts->items);
}
