# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'locks/coherence.c',
  'locks/decide.c',
  'locks/locks.c',
  'locks/pass.c',
  'locks/record.c',
  'locks/session_state.c',
  'locks/table.c',
]
