"""A module for each page of docs/setups/; its `follow` yields what it has proven, step by step."""
