{# Put this file into a project's macros. It stores each seed as a view, and keeps the views that read it. #}
{% materialization seed, adapter='postgres' %}
  {% set sheet = load_agate_table() %}
  {% set chosen = config.get('column_types') or {} %}
  {% set rows = [] %}
  {% for row in sheet.rows %}
    {% set cells = {} %}
    {% for name, value in row.items() if value is not none %}{% do cells.update({name: value | string}) %}{% endfor %}
    {% do rows.append(cells) %}
  {% endfor %}
  {% do store_result('agate_table', response='OK', agate_table=sheet) %}

  {% set view = this.incorporate(type='view') %}
  {{ run_hooks(pre_hooks, inside_transaction=false) }}
  {{ run_hooks(pre_hooks, inside_transaction=true) }}
  {% call statement('main') %}
    {% if should_full_refresh() %}DROP VIEW IF EXISTS {{ this }} CASCADE;{% endif %}
    CREATE OR REPLACE VIEW {{ this }} AS SELECT * FROM jsonb_to_recordset('{{ tojson(rows) | replace("'", "''") }}') AS seed (
      {% for name in sheet.column_names %}
        {{ adapter.quote(name) }} {{ chosen.get(name) or adapter.convert_type(sheet, loop.index0) }}{{ ',' if not loop.last }}
      {% endfor %})
  {% endcall %}
  {% do apply_grants(view, config.get('grants'), should_revoke=true) %}
  {% do persist_docs(view, model) %}
  {{ run_hooks(post_hooks, inside_transaction=true) }}
  {% do adapter.commit() %}
  {{ run_hooks(post_hooks, inside_transaction=false) }}
  {{ return({'relations': [view]}) }}
{% endmaterialization %}
