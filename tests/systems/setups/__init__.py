"""One module per page of docs/setups/. Its `follow` yields a description of each step that passed."""
