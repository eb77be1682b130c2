#compdef rotabase
# The program completes its own command line.
eval "$(rotabase completions zsh)"
