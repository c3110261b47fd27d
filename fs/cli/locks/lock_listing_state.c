/* The state that the steps of `toystore locks` share; see lock_listing_state.h. */
#include "cli/locks/lock_listing_state.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void survey_note_gap(struct lock_survey *survey, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    *REPORT_APPEND(&survey->arena, &survey->gaps) = report_copy(&survey->arena, quote_text(text));
}

bool survey_parse_id(struct slice id, struct toystore_op *ret)
{
    char key[sizeof KEY_DIRS + OP_TEXT_SIZE] = KEY_DIRS;
    if (id.size != OP_TEXT_SIZE)
        return false;
    memcpy(key + strlen(KEY_DIRS), id.data, id.size);
    return dirs_file(slice_str(key), ret);
}

void survey_format_id(const struct toystore_op *file, char ret[OP_TEXT_SIZE + 1])
{
    struct op_id id = op_from_public(*file);
    op_text(ret, &id);
}

struct locked_file *survey_file(struct lock_survey *survey, struct slice id)
{
    struct locked_file *file = map_get(&survey->files, id);
    struct toystore_op op;
    if (file != NULL)
        return file;
    if (survey->only[0] != '\0' && !slice_equal(id, slice_str(survey->only)))
        return NULL;
    if (!survey_parse_id(id, &op) || session_none(&op)) /* the rename lock has no session */
        return NULL;
    file = base_alloc(sizeof *file);
    file->file = op;
    survey_format_id(&op, file->id);
    map_put(&survey->files, id, file);
    return file;
}

void survey_free(struct lock_survey *survey)
{
    MAP_VALUES (struct locked_file, file, &survey->files) {
        lock_record_free(&file->record);
        free(file->rows);
        free(file->path);
        free(file);
    }
    for (size_t i = 0; i < survey->roster.count; i++) {
        report_free(survey->holders[i].answer);
        free(survey->holders[i].failure);
    }
    map_free(&survey->files);
    map_free(&survey->kept);
    map_free(&survey->directories);
    free(survey->holders);
    free(survey->roster.members);
    arena_free(&survey->arena);
}
