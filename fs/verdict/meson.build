# The health of the whole cluster, for the command line and the HTTP server.
verdict_lib = static_library('toystore_verdict', files(
  'clock.c',
  'job_failures.c',
  'job_intervals.c',
  'jobs.c',
  'members.c',
  'nodes.c',
  'records.c',
  'routine.c',
  'secrets.c',
  'summary.c',
  'tolerance.c',
  'verdict.c',
  'warnings.c',
  'witness.c',
  ), include_directories: include, link_with: [fs_lib, rules_lib, base_lib], dependencies: jansson)
