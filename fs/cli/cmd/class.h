/* What the commands for erasure coding, storage classes and physical sizes share. */
#ifndef TOYSTORE_CLI_CMD_CLASS_H
#define TOYSTORE_CLI_CMD_CLASS_H

#include "cli/cli.h"

#include <jansson.h>

struct class_item;

/* ---- class.c ---- */
/* Calls `each` for every class. Returns false after printing the cause and setting
 * cli->client.exit_status. */
bool classes_each(struct cli *cli, void (*each)(void *arg, const struct class_item *item),
                  void *arg);
/* Changes those of the directory's CLASS_SETTINGS settings that are not CLASS_INHERITED in
 * `settings`; NULL removes its class. Returns an exit status. */
int class_change(struct cli *cli, const char *path, const uint8_t *settings);

/* ---- stripe.c ---- */
/* Gets the number of data shards; 0: no stripe is set. Returns false after printing the cause and
 * setting cli->client.exit_status. */
bool stripe_get(struct cli *cli, unsigned *ret);
/* Likewise, the number of nodes that have a copy of each replicated key. */
bool copies_get(struct cli *cli, unsigned *ret);
/* The setting "stripe" of toystore config. */
json_t *config_stripe_read(struct cli *cli);
int config_stripe_change(struct cli *cli, const char *word);

/* ---- rewrite.c ---- */
/* Converts all files below the directory to their classes. Returns an exit status. */
int rewrite_tree(struct cli *cli, const char *directory);

#endif
