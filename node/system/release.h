/* The version of this build. The build generates the definition from the output of the script
 * node/system/release, so that a new commit recompiles only that one file. */
#ifndef TOYSTORE_SYSTEM_RELEASE_H
#define TOYSTORE_SYSTEM_RELEASE_H

/* The version of this build, such as "0.2.0+g863fc5a8", or "0.2.0" if the commit is unknown. */
extern const char release_version[];

#endif
