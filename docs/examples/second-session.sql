-- Makes the shell command psql connect to this session's database, for the examples with two sessions.
\setenv PGHOST :HOST
\setenv PGPORT :PORT
\setenv PGUSER :USER
\setenv PGDATABASE :DBNAME
