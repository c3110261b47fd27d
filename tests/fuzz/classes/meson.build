target = executable('fuzz_class_list', 'fuzz_class_list.c',
  libfuzzer ? '../fuzz_libfuzzer.c' : '../fuzz_main.c',
  include_directories: [fuzz_include, include_directories('..')],
  link_with: [fs_lib, wire_lib, base_lib], link_args: libfuzzer ? ['-fsanitize=fuzzer'] : [])
fuzz_programs += target
test('fuzz class_list', target, suite: 'fuzz', timeout: 60, args: libfuzzer ? ['-max_len=8192'] : [])
