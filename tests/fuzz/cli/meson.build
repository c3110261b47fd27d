foreach name : ['parse_change_numbers', 'parse_key_pair', 'parse_mountinfo', 'parse_path', 'parse_redact',
                'parse_size', 'parse_when']
  fuzz_programs += {name: executable('fuzz_' + name, 'fuzz_' + name + '.c',
    objects: toystore_cli.extract_objects(cli_parse_sources),
    link_with: [rules_lib, base_lib], dependencies: [fuzz_driver, jansson])}
endforeach
