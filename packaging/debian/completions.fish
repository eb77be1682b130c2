# The program completes its own command line.
rotabase completions fish | source
