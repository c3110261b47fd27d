/* Functions that the commands for erasure coding and storage classes share. */
#ifndef TOYSTORE_FS_CLI_CMD_STORAGE_CLASS_H
#define TOYSTORE_FS_CLI_CMD_STORAGE_CLASS_H

#include "cli/cli.h"

#include <jansson.h>

/* ---- config_erasure_stripe.c ---- */
/* Read and set `toystore config stripe`, the number of data shards of erasure coding. */
json_t *config_stripe_read(struct cli *cli);
int config_stripe_change(struct cli *cli, const char *word);

/* ---- storage_class_rewrite.c ---- */
/* Converts all files below `directory` to their storage classes. Returns an exit status. */
int rewrite_tree(struct cli *cli, const char *directory);

#endif
