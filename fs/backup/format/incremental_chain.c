/* The order of a chain of archives; see incremental_chain.h. */
#include "backup/format/incremental_chain.h"

#include "base/name_quoting.h"
#include "backup/format/tar_reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static bool continues(const struct chain_record *record, const struct chain_link *link)
{
    return record->chain == link->chain && record->id != 0 &&
           (link->id == record->id || chain_link_follows(link, record->id));
}

/* Returns true if a restore may start with the archive `link`, given the target's state. */
static bool may_begin(const struct chain_position *position, const struct chain_link *link)
{
    const struct chain_record *record = &position->record;
    if (chain_link_follows(link, FOLLOWS_NOTHING) || position->replays)
        return true;
    if (record->chain == link->chain)
        return link->id == record->begun_id ||
               (position->after_unlabelled && chain_link_follows(link, FOLLOWS_UNLABELLED));
    if (chain_link_follows(link, FOLLOWS_UNLABELLED))
        return position->after_unlabelled || position->target_has_files || !position->is_directory;
    return record->chain == 0 && !position->is_directory;
}

/* Returns true if `link` starts a new chain only because an older release, which drops the chain's
 * id from the index, wrote the preceding archive. */
static bool resumes_after_rollback(const struct chain_position *position,
                                   const struct chain_link *link)
{
    return position->file != NULL && position->after_unlabelled &&
           link->chain != position->record.chain && chain_link_follows(link, FOLLOWS_UNLABELLED);
}

bool chain_starts_over(const struct chain_position *position, const struct chain_link *link)
{
    return position->file != NULL && link->chain != position->record.chain &&
           chain_link_follows(link, FOLLOWS_NOTHING);
}

/* Returns true if the archive `file` was written after position->file. A label without a time is
 * from an earlier release, so two such archives are compared by the times of their files. */
static bool is_newer(const struct chain_position *position, const struct label *label,
                     const char *file)
{
    struct stat before, after;
    if (label->written_us != 0 || position->written_us != 0)
        return label->written_us > position->written_us;
    return stat(position->file, &before) == 0 && stat(file, &after) == 0 &&
           after.st_mtime >= before.st_mtime;
}

static void explain(const struct chain_position *position, const struct chain_link *link,
                    const char *file)
{
    const struct chain_record *record = &position->record;
    const char *before =
        position->file ? quote_name(position->file) : "the last restore into this directory";
    fprintf(stderr, "toystore: %s: is archive %" PRIu64 " of chain %016" PRIx64 ", but ",
            quote_name(file), link->number, link->chain);
    if (record->chain == 0)
        fputs("the full backup that it builds on is missing or has a later name\n", stderr);
    else if (record->chain != link->chain)
        fprintf(stderr, "%s is from a different chain, %016" PRIx64 "\n", before, record->chain);
    else if (record->id == 0)
        fprintf(stderr, "%s did not complete; repeat it first\n", before);
    else if (link->number < record->number)
        fprintf(stderr, "%s is archive %" PRIu64 ": the order is wrong\n", before, record->number);
    else if (link->number > record->number + 1)
        fprintf(stderr, "%s is archive %" PRIu64 ": archive %" PRIu64 " is missing\n", before,
                record->number, link->number - 1);
    else
        fprintf(stderr,
                "it does not build on %s, which is archive %" PRIu64
                ": one of them is from a failed backup or a copy of the index\n",
                before, record->number);
}

bool chain_admits(const struct chain_position *position, const struct label *label,
                  const char *file)
{
    const struct chain_link *link = &label->link;
    if (label->state == LABEL_MALFORMED) {
        fprintf(stderr, "toystore: %s: its label is corrupt, so its place in a chain is unknown\n",
                quote_name(file));
        return false;
    }
    if (label->state == LABEL_BLANK && (position->is_directory || position->is_check)) {
        fprintf(stderr,
                "toystore: %s: has no members and no label, so it may be a backup that was zeroed; "
                "use another copy, or remove it if it is an empty archive of an earlier version or "
                "another program\n",
                quote_name(file));
        return false;
    }
    if (chain_starts_over(position, link) && !is_newer(position, label, file)) {
        fprintf(stderr,
                "toystore: %s: is a full backup that is older than %s, and would overwrite its "
                "files: the order is wrong; move the older chain to another directory\n",
                quote_name(file), quote_name(position->file));
        return false;
    }
    if (link->chain == 0 || continues(&position->record, link) ||
        resumes_after_rollback(position, link) || chain_starts_over(position, link) ||
        (position->file == NULL && may_begin(position, link)))
        return true;
    explain(position, link, file);
    return false;
}

void chain_begin(struct chain_position *position, const struct label *label)
{
    if (label->link.chain == 0)
        return;
    if (!continues(&position->record, &label->link))
        position->record = (struct chain_record){.chain = label->link.chain};
    position->record.begun_id = label->link.id;
}

void chain_advance(struct chain_position *position, const struct label *label, const char *file)
{
    const struct chain_link *link = &label->link;
    position->after_unlabelled |= label->state == LABEL_NONE;
    if (link->chain == 0)
        return;
    position->record =
        (struct chain_record){.chain = link->chain, .number = link->number, .id = link->id};
    position->file = file;
    position->written_us = label->written_us;
    position->after_unlabelled = false;
}

/* Returns true if `link` is the last restored archive, or a full backup whose restore has begun. */
static bool is_recorded(const struct chain_record *record, const struct chain_link *link)
{
    return link->chain != 0 &&
           (link->id == record->id ||
            (link->id == record->begun_id && chain_link_follows(link, FOLLOWS_NOTHING)));
}

/* Checks the archives only up to the first unreadable one, where the restore would end too. */
bool chain_admits_all(struct chain_position *position, char *const *files)
{
    struct label *labels = NULL;
    size_t count = 0;
    for (struct label label; files[count] && tar_reader_peek(files[count], &label); count++) {
        labels = base_realloc(labels, (count + 1) * sizeof *labels);
        labels[count] = label;
        position->replays |= is_recorded(&position->record, &label.link);
    }
    struct chain_position ahead = *position;
    bool admitted = true;
    for (size_t i = 0; i < count; i++) {
        admitted &= chain_admits(&ahead, &labels[i], files[i]);
        chain_advance(&ahead, &labels[i], files[i]);
    }
    free(labels);
    return admitted;
}

/* Returns true if restoring the new archive `next` requires the existing archive `link`. Of
 * next->follows, only the first is required: the others are unconfirmed or without changes. A
 * failed backup has not used up its number. */
static bool is_needed(const struct chain_link *next, const struct chain_link *link)
{
    return link->chain == next->chain && link->number < next->number &&
           (link->id == next->follows[0] || !chain_link_follows(next, link->id));
}

static bool is_regular_file(const char *file)
{
    struct stat st;
    return strcmp(file, "-") != 0 && stat(file, &st) == 0 && S_ISREG(st.st_mode);
}

/* Returns why the new archive `next` must not overwrite `file`, or NULL if it may. */
static const char *reason_to_keep(const struct chain_link *next, const char *file)
{
    struct label label = {0};
    bool is_archive = tar_reader_peek(file, &label);
    if (label.state == LABEL_VALID && is_needed(next, &label.link))
        return "the chain of this index needs this archive";
    if (label.state == LABEL_MALFORMED || access(file, R_OK) != 0)
        return "its label cannot be read, and the chain of this index may need it";
    if (is_archive && label.state == LABEL_NONE && next->follows[0] == FOLLOWS_UNLABELLED)
        return "it is from an earlier version, and the chain of this index may need it";
    return NULL;
}

bool chain_may_replace(const struct chain_link *next, const char *file)
{
    if (next->follows[0] == FOLLOWS_NOTHING || !is_regular_file(file))
        return true;
    const char *why = reason_to_keep(next, file);
    if (why != NULL)
        fprintf(stderr,
                "toystore: %s: not replaced: %s; give the new archive a name that sorts after the "
                "last one, or remove the index to start over with a full backup\n",
                quote_name(file), why);
    return why == NULL;
}

bool chain_may_need(const char *file)
{
    struct label label = {0};
    if (!is_regular_file(file))
        return false;
    tar_reader_peek(file, &label);
    return (label.state == LABEL_VALID && label.link.chain != 0) ||
           label.state == LABEL_MALFORMED || access(file, R_OK) != 0;
}
