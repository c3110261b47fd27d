/* upgrade_print: the output of toystore upgrade. */
#ifndef TOYSTORE_CLI_CMD_UPGRADE_PRINT_H
#define TOYSTORE_CLI_CMD_UPGRADE_PRINT_H

#include "verdict/upgrade.h"

void upgrade_print_text(const struct upgrade *upgrade);
void upgrade_print_json(const struct upgrade *upgrade);

#endif
