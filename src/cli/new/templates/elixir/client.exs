# A copy of clients/beam in Engset's source, licensed under Apache-2.0.
defmodule EngsetProgram.MixProject do
  use Mix.Project

  def project do
    [app: :engset_program, version: "0.9.0", elixir: "~> 1.14", elixirc_paths: ["."], erlc_paths: ["."]]
  end

  def application do
    [extra_applications: [:logger]]
  end
end
