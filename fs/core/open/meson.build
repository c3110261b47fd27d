# Part of fs_lib. The paths are relative to fs/.
fs_names += ['core/open/announcer.c', 'core/open/census.c', 'core/open/list_reader.c']
