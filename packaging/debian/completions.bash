# The program completes its own command line.
source <(rotabase completions bash)
