foreach name : ['parse_change_numbers', 'parse_key_pair', 'parse_path', 'parse_size', 'parse_when']
  test(name, executable('test_' + name, 'test_' + name + '.c', objects: toystore_cli.extract_objects(cli_parse_sources),
    include_directories: include, link_with: base_lib, dependencies: [cmocka, jansson]),
    suite: 'unit', timeout: 60)
endforeach
