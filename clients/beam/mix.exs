defmodule EngsetProgram.MixProject do
  use Mix.Project

  def project do
    [app: :engset_program, version: "0.9.0", elixir: "~> 1.14", deps: []]
  end

  def application do
    [extra_applications: [:logger]]
  end
end
