/* Reads a pair of S3 keys; see s3_credentials.h. A misread secret key would be stored without an
 * error and fail every request later, so whatever has two readings is refused.
 *
 * The exception is two words without quotes. They are literal, as in the first release that
 * imported keys, and a second reading only marks them as ambiguous. Otherwise values with a label
 * come first: if both keys have one, all other lines are taken for titles and settings. Otherwise
 * the input must consist of exactly the missing values. */
#include "cli/parse/s3_credentials.h"

#include "base/text_file.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <strings.h>

#define BLANKS     " \t"
#define SPACES     BLANKS "\r\n"
#define QUOTES     "\"'"
#define DELIMITERS ",;\t"
#define UPPERCASE  "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS     "0123456789"
#define LABEL      UPPERCASE "abcdefghijklmnopqrstuvwxyz" DIGITS "_-."

enum { JSON_DEPTH_MAX = 4, LABEL_MAX = 100, LOOSE_MAX = 2 };
enum role { ROLE_NONE, ROLE_ID, ROLE_SECRET };

static const char no_pair[] =
    "cannot find an access key and a secret key; give them as two words, or as the lines "
    "AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=...";
static const char several[] = "the input has several keys; give only one pair";
static const char unclear[] =
    "cannot tell which characters belong to the key; put exactly the key in single quotes";

struct reader {
    struct key_pair *pair;
    const char *problem;    /* the first parse error, or NULL */
    char *loose[LOOSE_MAX]; /* the input lines that have no label */
    size_t loose_count;     /* number of lines without a label; may exceed LOOSE_MAX */
    /* The delimiter and the columns of a CSV file, once its header has been read. */
    char delimiter;
    size_t id_column, secret_column;
};

static void refuse(struct reader *reader, const char *problem)
{
    if (reader->problem == NULL)
        reader->problem = problem;
}

static bool ends_with(const char *text, const char *suffix)
{
    size_t size = strlen(text), suffix_size = strlen(suffix);
    return size >= suffix_size && strcmp(text + size - suffix_size, suffix) == 0;
}

/* Recognizes labels such as AWS_ACCESS_KEY_ID, "Secret access key" and secretKey. */
static enum role role_of(struct slice label)
{
    char word[LABEL_MAX + 1] = "";
    if (label.size > LABEL_MAX)
        return ROLE_NONE;
    for (size_t i = 0, size = 0; i < label.size; i++)
        if (isalnum(label.data[i]))
            word[size++] = (char)tolower(label.data[i]);
    if (ends_with(word, "secretaccesskey") || ends_with(word, "secretkey") ||
        ends_with(word, "secret") || ends_with(word, "rootpassword"))
        return ROLE_SECRET;
    bool is_id =
        ends_with(word, "accesskey") || ends_with(word, "keyid") || ends_with(word, "rootuser");
    return is_id ? ROLE_ID : ROLE_NONE;
}

static void take(struct reader *reader, enum role role, struct slice value)
{
    char *place = role == ROLE_ID ? reader->pair->id : reader->pair->secret;
    if (value.size == 0 || value.size > KEY_PAIR_VALUE_MAX)
        refuse(reader, no_pair);
    else if (place[0] != '\0' && !slice_equal(slice_str(place), value))
        refuse(reader, several);
    else
        memcpy(place, value.data, value.size);
}

/* ---- JSON ---- */

static void read_json(struct reader *reader, json_t *value, unsigned depth)
{
    const char *name;
    json_t *member;
    if (depth > JSON_DEPTH_MAX)
        return;
    for (size_t i = 0; i < json_array_size(value); i++)
        read_json(reader, json_array_get(value, i), depth + 1);
    json_object_foreach(value, name, member)
    {
        enum role role = role_of(slice_str(name));
        if (role != ROLE_NONE && json_is_string(member))
            take(reader, role, slice_str(json_string_value(member)));
        read_json(reader, member, depth + 1);
    }
}

/* ---- words ---- */

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static char *skip_blanks(char *text)
{
    return text + strspn(text, BLANKS);
}

static bool is_line_end(const char *rest)
{
    return rest[0] == '\0' || rest[0] == '#';
}

/* Returns true if an unquoted word looks like a key with some of its surroundings: punctuation,
 * half of a pair of quotes, a variable, a placeholder, or an unknown label. */
static bool has_surroundings(struct slice word)
{
    const char *text = (const char *)word.data;
    size_t label = strspn(text, LABEL);
    bool labelled =
        label + 1 < word.size && is_one_of(text[label], "=:") && text[label + 1] != '=' &&
        (memchr(text, '_', label) != NULL || role_of(slice_of(text, label)) != ROLE_NONE);
    return labelled || is_one_of(text[0], "$`") || is_one_of(text[word.size - 1], QUOTES ",;`\\") ||
           (text[0] == '<' && text[word.size - 1] == '>');
}

/* Takes the word at `at` as a key, and returns the rest of the line. An unquoted word ends at a
 * character of `ends`. */
static char *take_word(struct reader *reader, enum role role, char *at, const char *ends)
{
    if (!is_one_of(at[0], QUOTES)) {
        struct slice word = slice_of(at, strcspn(at, ends));
        if (word.size > 0 && has_surroundings(word))
            refuse(reader, unclear);
        take(reader, role, word);
        return at + word.size;
    }
    char *close = strchr(at + 1, at[0]);
    if (close == NULL) {
        refuse(reader, unclear);
        return at + strlen(at);
    }
    struct slice word = slice_of(at + 1, (size_t)(close - at - 1));
    /* Shells and YAML expand some of what is between double quotes. */
    bool expands = at[0] == '"' && (at[1] == '$' || memchr(word.data, '\\', word.size) != NULL);
    if (expands || (close[1] != '\0' && !is_one_of(close[1], BLANKS ",;:")))
        refuse(reader, unclear);
    take(reader, role, word);
    return close + 1;
}

/* ---- assignments ---- */

/* Returns the role of the label at `at`, and sets *ret_value to the text behind its = or colon. */
static enum role read_label(char *at, char **ret_value)
{
    char *label = at + (strncasecmp(at, "$env:", 5) == 0 ? 5 : 0);
    size_t size = strspn(label, LABEL BLANKS QUOTES);
    *ret_value = label + size + 1;
    return is_one_of(label[size], "=:") ? role_of(slice_of(label, size)) : ROLE_NONE;
}

/* Reads the assignments of keys that begin the line. Returns false if there is none. */
static bool read_assignments(struct reader *reader, char *line)
{
    char *at = line, *value;
    for (enum role role; (role = read_label(at, &value)) != ROLE_NONE;) {
        at = take_word(reader, role, skip_blanks(value), BLANKS);
        at += strspn(at, BLANKS ",;");
    }
    if (at != line && !is_line_end(at) && strchr(at, '=') == NULL)
        refuse(reader, unclear); /* neither a comment nor another setting follows */
    return at != line;
}

/* ---- CSV ---- */

static bool read_header(struct reader *reader, const char *line)
{
    const char delimiter[] = {line[strcspn(line, DELIMITERS)], '\0'};
    size_t columns[] = {[ROLE_NONE] = 0, [ROLE_ID] = SIZE_MAX, [ROLE_SECRET] = SIZE_MAX};
    if (strpbrk(line, "=:") != NULL)
        return false;
    for (size_t column = 0; line[0] != '\0'; column++) {
        size_t size = strcspn(line, delimiter);
        columns[role_of(slice_of(line, size))] = column;
        line += size + (line[size] != '\0');
    }
    if (columns[ROLE_ID] == SIZE_MAX || columns[ROLE_SECRET] == SIZE_MAX)
        return false;
    reader->delimiter = delimiter[0];
    reader->id_column = columns[ROLE_ID];
    reader->secret_column = columns[ROLE_SECRET];
    return true;
}

/* Removes the next cell from *rest, and unquotes it in place (RFC 4180). Returns NULL if its quotes
 * do not match. */
static char *next_cell(char **rest, char delimiter)
{
    char *cell = *rest + strspn(*rest, " "), *from = cell, *to = cell;
    bool quoted = *from == '"';
    for (from += quoted; *from != '\0' && (quoted || *from != delimiter); from++) {
        if (*from == '"' && quoted && from[1] != '"')
            quoted = false;
        else
            *to++ = *(from += *from == '"' && quoted);
    }
    *rest = from + (*from != '\0');
    while (to > cell && to[-1] == ' ')
        to--;
    *to = '\0';
    return quoted ? NULL : cell;
}

static void read_row(struct reader *reader, char *line)
{
    if (line[strspn(line, DELIMITERS " \"")] == '\0')
        return;
    for (size_t column = 0; line[0] != '\0'; column++) {
        const char *cell = next_cell(&line, reader->delimiter);
        bool is_key = column == reader->id_column || column == reader->secret_column;
        /* A spreadsheet marks text with an apostrophe, and takes a leading + or = for a formula. */
        if (cell == NULL || (is_key && is_one_of(cell[0], "'=#")))
            refuse(reader, unclear);
        else if (is_key)
            take(reader, column == reader->id_column ? ROLE_ID : ROLE_SECRET, slice_str(cell));
    }
}

/* ---- lines without labels ---- */

/* Reads the keys that are still missing from the line, the access key first. */
static void read_loose(struct reader *reader, char *at)
{
    if (reader->pair->id[0] == '\0') {
        at = skip_blanks(take_word(reader, ROLE_ID, at, BLANKS ",;:"));
        if (is_line_end(at))
            return;
        if (is_one_of(at[0], ",;:")) {
            char separator = *at;
            at = skip_blanks(at + 1);
            if (!is_one_of(at[0], QUOTES) && strchr(at, separator) != NULL)
                refuse(reader, unclear); /* a third field, as in BUCKET:ID:SECRET */
        }
    }
    if (reader->pair->secret[0] != '\0' ||
        !is_line_end(skip_blanks(take_word(reader, ROLE_SECRET, at, BLANKS))))
        refuse(reader, no_pair);
}

/* Generated access keys have 20 capitals and digits, and their secret keys 40 characters. */
static bool is_swapped(const struct key_pair *pair)
{
    return strlen(pair->id) == 40 && strlen(pair->secret) == 20 &&
           strspn(pair->secret, UPPERCASE DIGITS) == 20;
}

static void read_lines(struct reader *reader, char *rest)
{
    const struct key_pair *pair = reader->pair;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        char *start = skip_blanks(line);
        bool is_section =
            start[0] == '[' &&
            is_line_end(skip_blanks(start + strcspn(start, "]") + (strchr(start, ']') != NULL)));
        if (is_line_end(start) || is_section)
            continue;
        if (reader->delimiter != '\0')
            read_row(reader, line);
        else if (!read_header(reader, line) && !read_assignments(reader, start) &&
                 reader->loose_count++ < LOOSE_MAX)
            reader->loose[reader->loose_count - 1] = start;
    }
    if (reader->delimiter != '\0' || (pair->id[0] != '\0' && pair->secret[0] != '\0'))
        return;
    if (reader->loose_count > LOOSE_MAX)
        refuse(reader, no_pair);
    for (size_t i = 0; i < min_size(reader->loose_count, LOOSE_MAX); i++)
        read_loose(reader, reader->loose[i]);
    if (is_swapped(pair))
        refuse(reader, "the secret key seems to come first; give the access key first");
}

/* Takes the text literally if it is an access key and one more word, and returns true. A second
 * word that is quoted, or that is an assignment on a line of its own, is left to read_lines(). */
static bool read_two_words(struct reader *reader, char *text)
{
    char *id = text + strspn(text, SPACES), *value;
    size_t id_size = strspn(id, LABEL "@"), gap = strspn(id + id_size, SPACES);
    char *secret = id + id_size + gap;
    size_t size = strcspn(secret, SPACES);
    if (gap == 0 || size == 0 || secret[size + strspn(secret + size, SPACES)] != '\0' ||
        is_one_of(secret[is_one_of(secret[0], ",;:")], QUOTES) ||
        (memchr(id + id_size, '\n', gap) != NULL && read_label(secret, &value) != ROLE_NONE))
        return false;
    take(reader, ROLE_ID, slice_of(id, id_size));
    take(reader, ROLE_SECRET, slice_of(secret, size));
    return true;
}

static bool lines_read_as(char *text, const struct key_pair *literal)
{
    struct key_pair pair = {0};
    struct reader reader = {.pair = &pair};
    read_lines(&reader, text);
    return reader.problem == NULL && strcmp(pair.id, literal->id) == 0 &&
           strcmp(pair.secret, literal->secret) == 0;
}

/* No key has an invisible character. */
static void blank_invisibles(char *text)
{
    for (; *text != '\0'; text++)
        memset(text, ' ', text_invisible_size(text));
}

const char *key_pair_parse(struct slice input, struct key_pair *ret)
{
    struct reader reader = {.pair = ret};
    char *text, error[100];
    *ret = (struct key_pair){0};
    if (input.size > KEY_PAIR_INPUT_MAX)
        return "the input is over 64 KiB; give only one pair of keys";
    if (text_convert(input, &text, error, sizeof error) < 0)
        return "the input is not text; save it in UTF-8";
    blank_invisibles(text);
    json_t *json = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
    if (json != NULL)
        read_json(&reader, json, 0);
    else if (text[strspn(text, BLANKS "\n")] == '{')
        refuse(&reader, "the input is not valid JSON; give the two keys as two words");
    else if (read_two_words(&reader, text))
        ret->is_ambiguous = !lines_read_as(text, ret);
    else
        read_lines(&reader, text);
    if (ret->id[0] == '\0' || ret->secret[0] == '\0')
        refuse(&reader, no_pair);
    json_decref(json);
    free(text);
    return reader.problem;
}
